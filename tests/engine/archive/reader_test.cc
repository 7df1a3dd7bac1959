// SPDX-License-Identifier: Apache-2.0
//
// Readers that follow an archive.
#include <algorithm>
#include <vector>

#include "engine/archive/archive_testing.h"

namespace firn::archive_testing::readers {

TEST(ArchiveReader, SeesAGrowingPrefixThroughFaultsBulkLoadsAndRestarts) {
  for (std::uint64_t seed = 0; seed < 3; ++seed) {
    SCOPED_TRACE(seed);
    TestArchive writer(seed);
    writer.setup.options.retention = 20s;
    writer.setup.pace = {.base_interval = 2s, .collection_interval = 5s};
    ASSERT_ARCHIVE_OK(writer.Open());
    ASSERT_ARCHIVE_OK(writer.database.SyncArchive());
    Reader reader = writer.Beside().OpenReader(seed == 0 ? "" : "/cache").value();
    Random random(seed);
    std::vector<Content> states(1);
    std::size_t seen = 0;
    for (int step = 0; step < 150; ++step) {
      Content model = states.back();
      const std::string key = KeyOf(random.Below(100));
      if (random.OneIn(20)) {
        BulkLoad load = writer.database.BeginBulkLoad().value();
        ASSERT_ARCHIVE_OK(load.Put(key, model[key] = "loaded"));
        ASSERT_ARCHIVE_OK(load.Finish());
      } else if (random.OneIn(20)) {
        ASSERT_ARCHIVE_OK(writer.database.DeleteRange(key, key + "~"));
        model.erase(key);
      } else {
        ASSERT_ARCHIVE_OK(writer.database.Put(key, model[key] = NoiseOf(random.Next(), 900)));
      }
      states.push_back(std::move(model));
      writer.store->SetFaultRates({.fail = 5, .lose_answer = 5, .delay = 5});
      writer.Run(std::chrono::milliseconds(random.Below(900)));
      const Result<void> followed = reader.CatchUp();
      ASSERT_TRUE(followed || followed.error().code == ErrorCode::kUnavailable)
          << followed.error().Describe();
      writer.store->SetFaultRates({});
      if (!followed && !reader.database().Get(key).has_value()) {  // It has failed for too long.
        ASSERT_ARCHIVE_OK(reader.CatchUp());
      }
      const auto found = std::find(states.begin() + static_cast<std::ptrdiff_t>(seen), states.end(),
                                   ContentOf(reader.database()).value());
      ASSERT_NE(found, states.end()) << step;
      seen = static_cast<std::size_t>(found - states.begin());
      if (step % 50 == 49) {
        ASSERT_ARCHIVE_OK(writer.Close());
        ASSERT_ARCHIVE_OK(writer.Open());
        ASSERT_ARCHIVE_OK(reader.CatchUp());
        ASSERT_TRUE(ContentOf(reader.database()).value() == states.back());
      }
    }
  }
}

TEST(ArchiveReader, FollowsAWriterThatClosedAfterLosingTheAnswerToAManifest) {
  TestArchive writer;
  writer.setup.pace.base_interval = 1s;
  const auto archive_table = [&writer](const std::string& key) {
    writer.database.Put(key, "1").value();
    writer.database.Flush().value();
    writer.Run(3s);
  };
  ASSERT_ARCHIVE_OK(writer.Open());
  ASSERT_ARCHIVE_OK(writer.database.SyncArchive());
  writer.store->SetHook([](StoreRequest request, std::string_view name) {
    return request == StoreRequest::kPut && name.starts_with(kManifestPrefix)
               ? StoreFault::kLoseAnswer
               : StoreFault::kNone;
  });
  archive_table("before");
  writer.store->SetHook(nullptr);
  Reader reader = writer.Beside().OpenReader().value();
  ASSERT_ARCHIVE_OK(writer.Close());
  ASSERT_ARCHIVE_OK(writer.Open());
  archive_table("after");
  ASSERT_ARCHIVE_OK(reader.CatchUp());
  EXPECT_EQ(ContentOf(reader.database()).value().size(), 2U);
}

TEST(ArchiveReader, FollowsAWriterThatCrashed) {
  TestArchive writer;
  ASSERT_ARCHIVE_OK(writer.Open());
  ASSERT_ARCHIVE_OK(writer.database.Put("before", "1"));
  ASSERT_ARCHIVE_OK(writer.database.SyncArchive());
  Reader reader = writer.Beside().OpenReader().value();
  ASSERT_ARCHIVE_OK(writer.database.Put("unarchived", "1"));
  const auto store = writer.store;
  writer.Crash(writer.memory->CloneAfterKill(), store);
  store->SetUnreachable(false);
  ASSERT_ARCHIVE_OK(writer.Open());
  ASSERT_ARCHIVE_OK(writer.database.Put("after", "1"));
  ASSERT_ARCHIVE_OK(writer.database.SyncArchive());
  ASSERT_ARCHIVE_OK(reader.CatchUp());
  EXPECT_EQ(ContentOf(reader.database()).value().size(), 3U);
}

TEST(ArchiveReader, FollowsAWriterThatWasKilledRightAfterAManifest) {
  TestArchive writer;
  ASSERT_ARCHIVE_OK(writer.Open());
  ASSERT_ARCHIVE_OK(writer.database.SyncArchive());
  std::shared_ptr<MemoryFileSystem> disk;
  writer.store->SetHook([&](StoreRequest request, std::string_view name) {
    if (disk != nullptr) {
      return StoreFault::kThrottle;
    }
    if (request == StoreRequest::kPut && name.starts_with(kManifestPrefix)) {
      disk = writer.memory->CloneAfterKill();
    }
    return StoreFault::kNone;
  });
  BulkLoad load = writer.database.BeginBulkLoad().value();
  ASSERT_ARCHIVE_OK(load.Put("before", "1"));
  ASSERT_ARCHIVE_OK(load.Finish());
  writer.Run(3s);
  ASSERT_NE(disk, nullptr);
  writer.Crash(disk, writer.store->Clone());
  Reader reader = writer.Beside().OpenReader().value();
  ASSERT_EQ(reader.database().Get("before").value(), "1");
  ASSERT_ARCHIVE_OK(writer.Open());
  ASSERT_ARCHIVE_OK(writer.database.Put("after", "1"));
  ASSERT_ARCHIVE_OK(writer.database.SyncArchive());
  ASSERT_ARCHIVE_OK(reader.CatchUp());
  EXPECT_EQ(ContentOf(reader.database()).value().size(), 2U);
}

TEST(ArchiveReader, FollowsAWriterThatReplacesADamagedTable) {
  TestArchive writer;
  writer.setup.pace.base_interval = 1s;
  writer.setup.pace.proof_interval = 10s;
  ASSERT_ARCHIVE_OK(writer.Open());
  ASSERT_ARCHIVE_OK(writer.database.Put("key", NoiseOf(1, 50'000)));
  ASSERT_ARCHIVE_OK(writer.database.Flush());
  writer.Run(3s);
  Reader reader = writer.Beside().OpenReader().value();
  for (const ObjectInfo& table : writer.store->Objects(kTablesPrefix)) {
    writer.store->Damage(table.name, 10);
  }
  writer.Run(30s);
  ASSERT_ARCHIVE_OK(reader.CatchUp());
  EXPECT_TRUE(reader.database().Get("key").value() == NoiseOf(1, 50'000));
}

TEST(ArchiveReader, StopsAtAnotherHistory) {
  for (const bool flushes : {false, true}) {
    TestArchive writer;
    ASSERT_ARCHIVE_OK(writer.Open());
    ASSERT_ARCHIVE_OK(writer.database.SyncArchive());
    TestArchive clone = writer.Beside(writer.memory->CloneAfterKill());
    ASSERT_ARCHIVE_OK(writer.database.Put("first", "1"));
    ASSERT_TRUE(!flushes || writer.database.Flush());
    writer.Run(61s, 1s);
    Reader reader = writer.Beside().OpenReader().value();
    clone.extended.archive_take_over = true;
    ASSERT_ARCHIVE_OK(clone.Open());
    ASSERT_ARCHIVE_OK(clone.database.Put("clone", "1"));
    ASSERT_ARCHIVE_OK(clone.database.Put("clone", "2"));
    ASSERT_ARCHIVE_OK(clone.database.SyncArchive());
    EXPECT_EQ(reader.CatchUp().error().code, ErrorCode::kNotFound);
    EXPECT_EQ(reader.database().Get("first").error().code, ErrorCode::kUnavailable);
  }
}

TEST(ArchiveReader, KeepsASnapshotAndChangesNothingInTheStore) {
  TestArchive writer;
  writer.setup.pace.base_interval = 1s;
  ASSERT_ARCHIVE_OK(writer.Open());
  ASSERT_ARCHIVE_OK(writer.database.Put("key", NoiseOf(1, 50'000)));
  ASSERT_ARCHIVE_OK(writer.database.Flush());
  writer.Run(2s);
  TestArchive machine = writer.Beside();
  Reader reader = machine.OpenReader("/cache").value();
  const Reader second = machine.OpenReader("/cache").value();
  const Snapshot snapshot = reader.database().TakeSnapshot();
  ASSERT_ARCHIVE_OK(writer.database.Delete("key"));
  ASSERT_ARCHIVE_OK(writer.database.CompactRange());
  writer.Run(2s);
  writer.store->ResetCounts();
  ASSERT_ARCHIVE_OK(reader.CatchUp());
  EXPECT_EQ(reader.database().Get("key").value(), std::nullopt);
  EXPECT_TRUE(reader.database().Get("key", {.snapshot = &snapshot}).value() == NoiseOf(1, 50'000));
  const std::uint64_t gets = writer.Gets();
  ASSERT_ARCHIVE_OK(reader.CatchUp());
  EXPECT_EQ(writer.Gets() - gets, 2U);
  EXPECT_EQ(writer.store->counts(StoreRequest::kPut).requests, 0U);
}

TEST(ArchiveReader, NeedsAnArchive) {
  EXPECT_EQ(TestArchive().OpenReader().error().code, ErrorCode::kNotFound);
}

}  // namespace firn::archive_testing::readers
