// SPDX-License-Identifier: Apache-2.0
//
// Moments, retention and damage.
#include "archive/format/frames.h"
#include "archive/format/log_piece.h"
#include "engine/archive/archive_testing.h"
#include "engine/archive/watched_store_testing.h"

namespace firn::archive_testing::history {

TEST(ArchiveHistory, ADestroyedMachineLosesOnlyTheLastInterval) {
  TestArchive machine;
  ASSERT_ARCHIVE_OK(machine.Open());
  for (std::uint64_t i = 0; i < 100; ++i) {
    ASSERT_ARCHIVE_OK(machine.database.Put(KeyOf(i), "value"));
    machine.Run(100ms);
    EXPECT_LE(machine.Status().lag, 1s);
  }
  EXPECT_GE(machine.Restore().value().size(), 90U);
}

TEST(ArchiveHistory, ASequenceSelectsWholeBatches) {
  TestArchive machine;
  ASSERT_ARCHIVE_OK(machine.Open());
  ASSERT_ARCHIVE_OK(machine.database.SyncArchive());
  ASSERT_ARCHIVE_OK(machine.database.Put("a", "1"));
  WriteBatch batch;
  batch.Put("b", "2");
  batch.Delete("a");
  ASSERT_ARCHIVE_OK(machine.database.Write(batch));
  ASSERT_ARCHIVE_OK(machine.database.SyncArchive());
  EXPECT_EQ(machine.Status().archived_sequence, 3U);
  EXPECT_EQ(machine.Restore({.sequence = 0}).value(), Content{});
  EXPECT_EQ(machine.Restore({.sequence = 2}).value(), (Content{{"a", "1"}}));
  EXPECT_EQ(machine.Restore({.sequence = 3}).value(), (Content{{"b", "2"}}));
  EXPECT_TRUE(Mentions(machine.Restore({.sequence = 4}).error(), "the history ends at"));
  EXPECT_TRUE(Mentions(machine.Restore({.time = machine.Now() - 1h}).error(), "history starts at"));
  EXPECT_EQ(machine.Restore({.time = machine.Now(), .sequence = 1}).error().code,
            ErrorCode::kInvalidArgument);
}

TEST(ArchiveHistory, ACleanRestartLeavesNoGapAndUploadsNoTableAgain) {
  TestArchive machine;
  for (std::uint64_t round = 0; round < 4; ++round) {
    ASSERT_ARCHIVE_OK(machine.Open());
    ASSERT_ARCHIVE_OK(machine.database.SyncArchive());
    ASSERT_ARCHIVE_OK(machine.database.Put(KeyOf(round), NoiseOf(round, 20'000)));
    ASSERT_ARCHIVE_OK(machine.database.Flush());
    machine.Run(61s);
    ASSERT_ARCHIVE_OK(machine.Close());
  }
  EXPECT_EQ(machine.History().value().size(), 1U);
  const std::size_t tables = machine.store->Objects("tables/").size();
  ASSERT_ARCHIVE_OK(machine.Open());
  machine.Kill();
  ASSERT_ARCHIVE_OK(machine.Open());
  machine.Run(61s);
  EXPECT_EQ(machine.store->Objects("tables/").size(), tables);
}

TEST(ArchiveHistory, WritesWithoutTheArchiveAreAGapAndAreNotLost) {
  TestArchive machine;
  ASSERT_ARCHIVE_OK(machine.Open());
  ASSERT_ARCHIVE_OK(machine.Close());
  ASSERT_ARCHIVE_OK(machine.OpenWithoutArchive());
  machine.Run(1s);
  ASSERT_ARCHIVE_OK(machine.database.Put("unseen", "1"));
  const ArchiveTime in_gap = machine.Now();
  machine.Run(1s);
  ASSERT_ARCHIVE_OK(machine.Close());
  ASSERT_ARCHIVE_OK(machine.Open());
  ASSERT_ARCHIVE_OK(machine.Close());
  EXPECT_EQ(machine.Restore().value(), (Content{{"unseen", "1"}}));
  EXPECT_TRUE(Mentions(machine.Restore({.time = in_gap}).error(), "in a gap of the history"));
}

TEST(ArchiveHistory, ExpiryAndChangesSurviveARestore) {
  TestArchive machine;
  machine.options.keep_changes_for = 1h;
  ASSERT_ARCHIVE_OK(machine.Open());
  ASSERT_ARCHIVE_OK(machine.database.SyncArchive());
  ASSERT_ARCHIVE_OK(machine.database.Put("brief", "1", {.expire_after = 10s}));
  ASSERT_ARCHIVE_OK(machine.database.Add("brief", 1));
  ASSERT_ARCHIVE_OK(machine.Close());
  EXPECT_EQ(machine.Restore().value(), (Content{{"brief", "2"}}));
  machine.Run(11s);
  EXPECT_EQ(machine.Restore().value(), Content{});  // A new write time would revive the counter.
  TestArchive other = machine.Beside();
  ASSERT_ARCHIVE_OK(other.Open());
  ChangeStream changes = other.database.ChangesSince(0).value();
  EXPECT_TRUE(changes.Next().value().has_value());
}

TEST(ArchiveHistory, ATrickleOfWritesKeepsTheReplayShort) {
  TestArchive machine;
  machine.setup.pace.pieces_per_flush = 20;
  ASSERT_ARCHIVE_OK(machine.Open());
  for (std::uint64_t i = 0; i < 200; ++i) {
    ASSERT_ARCHIVE_OK(machine.database.Put("key", std::to_string(i)));
    machine.Run(1s);
  }
  machine.store->ResetCounts();
  EXPECT_EQ(machine.Restore().value(), (Content{{"key", "199"}}));
  EXPECT_LT(machine.Gets(), 30U);
}

TEST(ArchiveHistory, AnIdleDatabaseMakesFewRequests) {
  TestArchive machine;
  machine.options.sync_interval = 10s;
  ASSERT_ARCHIVE_OK(machine.Open());
  machine.Run(2min, 1s);
  const ArchiveStatus before = machine.Status();
  machine.Run(50min, 1s);
  EXPECT_LE(machine.Status().write_requests, before.write_requests + 50);  // A mark a minute.
  EXPECT_LE(machine.Status().read_requests, before.read_requests + 50);    // And a probe.
}

TEST(ArchiveRetention, KeepsEveryMomentWithinItAndBoundsTheStore) {
  TestArchive machine;
  machine.setup.options.retention = 20s;
  machine.setup.pace = {.base_interval = 2s, .collection_interval = 4s};
  ASSERT_ARCHIVE_OK(machine.Open());
  std::vector<std::pair<ArchiveTime, Content>> states;
  Content model;
  std::uint64_t early_bytes = 0;
  for (std::uint64_t second = 0; second < 300; ++second) {
    for (std::uint64_t i = 0; i < 10; ++i) {
      const std::string key = KeyOf((second * 10 + i) % 100);
      ASSERT_ARCHIVE_OK(machine.database.Put(key, model[key] = NoiseOf(second + i, 300)));
    }
    states.emplace_back(machine.Now(), model);
    machine.Run(1s);
    early_bytes = second < 60 ? std::max(early_bytes, machine.store->stored_bytes()) : early_bytes;
    if (second > 20 && second % 20 == 0) {
      const auto& [time, content] = states[second - 19];
      EXPECT_TRUE(machine.Restore({.time = time}).value() == content);
    }
  }
  EXPECT_LT(machine.store->stored_bytes(), early_bytes * 3 / 2);
  EXPECT_EQ(machine.Restore({.time = states[200].first}).error().code, ErrorCode::kNotFound);
  EXPECT_TRUE(machine.Verify().value().damage.empty());
}

TEST(ArchiveRetention, AWrongClockDeletesNoHistory) {
  for (const auto error : {24h * 400, -24h * 400}) {
    TestArchive machine;
    machine.setup.options.retention = 1h;
    machine.setup.pace = {.base_interval = 1s, .collection_interval = 1s};
    ASSERT_ARCHIVE_OK(machine.Open());
    machine.Run(5s);
    machine.scheduler->SetWallClockError(error);
    machine.Run(5s);
    machine.scheduler->SetWallClockError(0h);
    machine.Run(5s);
    ArchiveStore store(machine.store);
    EXPECT_EQ(ReadNewestManifest(store).value()->horizon, 0U);
  }
}

// Runs a job for a second, after a day. Returns a moment at which "day" had the value.
ArchiveTime RunDailyJob(TestArchive& machine, int day, bool reboots) {
  machine.scheduler->Advance(24h);
  if (reboots) {
    machine.scheduler->manual_clock().Reboot();
  }
  machine.Open().value();
  machine.database.Put("day", std::to_string(day)).value();
  machine.database.Flush().value();
  machine.database.SyncArchive().value();
  const ArchiveTime moment = machine.Now();
  machine.Run(1s);
  machine.Close().value();
  return moment;
}

TEST(ArchiveRetention, AJobWhoseClockIsAheadDeletesNothingEarly) {
  for (const bool reboots : {false, true}) {
    TestArchive machine;
    machine.setup.options.retention = 24h * 7;
    const ArchiveTime first = RunDailyJob(machine, 1, reboots);
    for (int day = 2; day <= 6; ++day) {
      machine.scheduler->SetWallClockError(day < 4 ? 0h : 24h * 6);
      RunDailyJob(machine, day, reboots);
    }
    machine.scheduler->SetWallClockError(0h);
    EXPECT_EQ(machine.Restore({.time = first}).value(), (Content{{"day", "1"}}));
  }
}

TEST(ArchiveRetention, HistoryFromAClockThatWasBehindIsKept) {
  TestArchive machine;
  machine.setup.options.retention = 24h * 7;
  for (int day = 1; day <= 6; ++day) {
    machine.scheduler->SetWallClockError(day < 4 ? -24h * 30 : 0h);
    RunDailyJob(machine, day, /*reboots=*/false);
  }
  ArchiveStore store(machine.store);
  EXPECT_EQ(ReadNewestManifest(store).value()->horizon, 0U);
}

TEST(ArchiveRetention, AJobWithoutADiskLosesNothingToAWrongClock) {
  for (const bool has_witness : {false, true}) {
    for (const bool reboots : {false, true}) {
      for (const auto error : {24h * 400, -24h * 400}) {
        SCOPED_TRACE(testing::Message() << has_witness << reboots << error.count());
        TestArchive machine;
        machine.setup.options.retention = 24h * 14;
        machine.scheduler->manual_clock().set_synchronized(has_witness);
        machine.Open().value();
        machine.database.Put("before", "", {.expire_after = 24h * 30}).value();
        machine.Close().value();
        for (int day = 1; day <= 7; ++day) {
          const bool is_wrong = day == 3 || day == 4;
          machine.scheduler->SetWallClockError(is_wrong ? error : 0h);
          machine.scheduler->manual_clock().set_synchronized(has_witness && !is_wrong);
          machine.UseDisk(std::make_shared<MemoryFileSystem>());
          RunDailyJob(machine, day, reboots);
        }
        ArchiveStore store(machine.store);
        EXPECT_EQ(ReadNewestManifest(store).value()->horizon, 0U);
        machine.Open().value();
        EXPECT_EQ(ContentOf(machine.database).value(), (Content{{"before", ""}, {"day", "7"}}));
      }
    }
  }
}

TEST(ArchiveRetention, ADailyJobDeletesOldHistory) {
  for (const std::string_view witness : {"uptime", "kernel", "store"}) {
    const bool reboots = witness != "uptime";
    TestArchive machine;
    machine.setup.options.retention = 24h * 2;
    machine.scheduler->manual_clock().set_synchronized(witness == "kernel");
    if (witness == "store") {
      machine.wrap_store = [&machine](const std::shared_ptr<ObjectStore>& store) {
        const auto now = [&machine] { return machine.scheduler->clock().UnixNow(); };
        return std::make_shared<WatchedStore>(store,
                                              StoreWatch{.url = store->Url(), .server_time = now});
      };
    }
    std::vector<ArchiveTime> moments;
    moments.reserve(7);
    for (int day = 0; day < 7; ++day) {
      moments.push_back(RunDailyJob(machine, day, reboots));
    }
    EXPECT_FALSE(machine.Restore({.time = moments[1]})) << witness;
    EXPECT_EQ(machine.Restore({.time = moments[4]}).value(), (Content{{"day", "4"}}));
  }
}

TEST(ArchiveDamage, EveryDamagedOrMissingObjectIsNamedAndNeverRestoredWrongly) {
  TestArchive machine;
  machine.setup.pace.base_interval = 2s;
  ASSERT_ARCHIVE_OK(machine.Open());
  for (std::uint64_t i = 0; i < 60; ++i) {
    ASSERT_ARCHIVE_OK(machine.database.Put(KeyOf(i), NoiseOf(i, i % 4 == 0 ? 3000 : 300)));
    machine.Run(100ms);
  }
  ASSERT_ARCHIVE_OK(machine.database.SyncArchive());
  const Content whole = ContentOf(machine.database).value();
  const auto intact = machine.store->Clone();
  const std::string newest = intact->Objects(kManifestPrefix).front().name;
  const std::string last_piece = intact->Objects(kLogPrefix).back().name;
  int named = 0;
  for (const ObjectInfo& object : intact->Objects()) {
    for (int kind = 0; kind < 3; ++kind) {
      // Without these two, the archive is that of a moment earlier.
      if (kind == 2 && (object.name == newest || object.name == last_piece)) {
        continue;
      }
      TestArchive other = machine.Beside();
      other.store = intact->Clone();
      kind == 0   ? other.store->Damage(object.name, object.bytes / 2)
      : kind == 1 ? other.store->Truncate(object.name, object.bytes - 1)
                  : other.store->Drop(object.name);
      const Result<Content> restored = other.Restore();
      const Result<ArchiveReport> report = other.Verify();
      if (restored) {
        EXPECT_TRUE(*restored == whole) << object.name;
        continue;
      }
      EXPECT_EQ(restored.error().code, ErrorCode::kCorruption);
      EXPECT_TRUE(Mentions(restored.error(), object.name)) << restored.error().Describe();
      ASSERT_TRUE(!report || report->damage.size() == 1) << object.name;
      EXPECT_TRUE(Mentions(report ? report->damage.front() : report.error(), object.name));
      ++named;
    }
  }
  EXPECT_GT(named, 15);
}

TEST(ArchiveDamage, ADamagedPieceSparesEarlierMoments) {
  TestArchive machine;
  ASSERT_ARCHIVE_OK(machine.Open());
  for (const char* value : {"first", "second"}) {
    ASSERT_ARCHIVE_OK(machine.database.SyncArchive());
    ASSERT_ARCHIVE_OK(machine.database.Put("key", value));
    machine.Run(10ms);
    ASSERT_ARCHIVE_OK(machine.database.Put("other", value));
  }
  ASSERT_ARCHIVE_OK(machine.Close());
  machine.store->Damage(machine.store->Objects(kLogPrefix).back().name, 20);
  EXPECT_EQ(machine.Restore().error().code, ErrorCode::kCorruption);
  EXPECT_EQ(machine.Restore({.sequence = 1}).value(), (Content{{"key", "first"}}));
  EXPECT_EQ(machine.Restore({.sequence = 2}).value().size(), 2U);
}

TEST(ArchiveDamage, ALaterFormatIsRefusedAsUnsupported) {
  std::string later = "frnarchm\x03";
  PutLittle(later, static_cast<std::uint32_t>(Hash64(later)));
  EXPECT_EQ(DecodeArchiveManifest(later).error().code, ErrorCode::kUnsupported);
}

}  // namespace firn::archive_testing::history
