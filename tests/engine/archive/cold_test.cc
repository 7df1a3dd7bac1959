// SPDX-License-Identifier: Apache-2.0
//
// More data than the local limit.
#include "engine/archive/archive_testing.h"

namespace firn::archive_testing::cold {

constexpr std::uint64_t kLimit = 1 << 20;
constexpr std::uint64_t kKeys = 10'000;
constexpr std::size_t kValueBytes = 1000;

// Ten times the limit, written once for all tests.
const TestArchive& Loaded() {
  static const TestArchive* const loaded = [] {
    auto* machine = new TestArchive;
    machine->options = {.memory_budget_bytes = 2 << 20,
                        .memtable_bytes = 128 << 10,
                        .wal_append = WalAppend::kWrite,
                        .table_bytes = 512 << 10,
                        .level0_bytes_max = 512 << 10};
    machine->setup.options.local_bytes_max = kLimit;
    machine->Open().value();
    machine->database.SyncArchive().value();
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      machine->database.Put(KeyOf(2 * i), NoiseOf(i, kValueBytes)).value();
      if (i % 100 == 0) {
        EXPECT_LT(machine->LocalBytes(), 2 * kLimit);  // Writers wait for the uploads.
      }
    }
    machine->database.CompactRange().value();
    machine->Run(2s);
    machine->Close().value();
    return machine;
  }();
  return *loaded;
}

class DamagedLocalTable : public ::testing::Test {
 protected:
  void WriteTable() {
    machine_.database.Put("key", "value").value();
    machine_.database.Flush().value();
  }
  void FlipFirstBit() {
    for (const std::string& name : machine_.memory->List(kTestDirectory).value()) {
      if (const std::string path = JoinPath(kTestDirectory, name); ParseTableName(name)) {
        std::string content = ReadWholeFile(*machine_.memory, path).value();
        content[0] ^= 1;
        machine_.memory->SetContent(path, content);
      }
    }
  }
  void SetUp() override {
    ASSERT_ARCHIVE_OK(machine_.OpenWithoutArchive());
    WriteTable();
    ASSERT_ARCHIVE_OK(machine_.Close());
  }

  TestArchive machine_;
};

TEST_F(DamagedLocalTable, IsNotReportedAsArchived) {
  FlipFirstBit();
  ASSERT_ARCHIVE_OK(machine_.Open());
  const Result<void> synced = machine_.database.SyncArchive();
  ASSERT_FALSE(synced);
  EXPECT_TRUE(Mentions(synced.error(), ".sst")) << synced.error().Describe();
  int opens = 0;
  machine_.files->SetHook([&opens](const Operation& operation) {
    opens += operation.kind == OperationKind::kOpen && operation.path.ends_with(".sst") ? 1 : 0;
  });
  machine_.Run(20s);
  machine_.files->SetHook(nullptr);
  EXPECT_EQ(opens, 0) << "retries do not read the table";
  EXPECT_EQ(machine_.database.GetStatistics().damaged_tables, 1U);
}

TEST_F(DamagedLocalTable, LeavesNoDamagedTailWhenItIsEvicted) {
  ASSERT_ARCHIVE_OK(machine_.Open());
  ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
  ASSERT_ARCHIVE_OK(machine_.Close());
  FlipFirstBit();
  machine_.setup.options.local_bytes_max = machine_.setup.pace.local_bytes_min = 1;
  ASSERT_ARCHIVE_OK(machine_.Open());
  machine_.Run(2s);
  ASSERT_GT(machine_.Status().cold_bytes, 0U);
  EXPECT_EQ(machine_.database.Get("key").value(), "value");
}

TEST(ColdBlobFiles, AreNotDownloadedForKeys) {
  constexpr std::uint64_t kFiles = 100;
  constexpr std::size_t kFileBytes = 50'000;
  TestArchive machine;
  machine.options = Loaded().options;
  machine.setup.options.local_bytes_max = kLimit;
  ASSERT_ARCHIVE_OK(machine.Open());
  for (std::uint64_t i = 0; i < kFiles; ++i) {
    machine.database.Put(KeyOf(i), NoiseOf(i, kFileBytes)).value();
  }
  ASSERT_ARCHIVE_OK(machine.database.CompactRange());
  machine.Run(10s);
  const ArchiveStatus before = machine.Status();
  ASSERT_GT(before.cold_bytes, kFiles * kFileBytes / 2);
  EXPECT_EQ(machine.database.Count().value(), kFiles);
  for (std::uint64_t i = 0; i <= kFiles; ++i) {
    EXPECT_EQ(machine.database.Contains(KeyOf(i)).value(), i < kFiles);
  }
  EXPECT_LT(machine.Status().bytes_downloaded - before.bytes_downloaded, kFileBytes);
  EXPECT_EQ(ContentOf(machine.database).value().size(), kFiles);
}

class ColdArchive : public ::testing::Test {
 protected:
  // An empty machine.
  void SetUp() override {
    machine_.options = Loaded().options;
    machine_.setup = Loaded().setup;
    machine_.store = Loaded().store->Clone();
    machine_.scheduler->Advance(Loaded().scheduler->clock().Now());
    ASSERT_ARCHIVE_OK(machine_.Open());
    machine_.Run(2s);
  }

  void ExpectValue(std::uint64_t number) {
    const auto value = machine_.database.Get(KeyOf(2 * number), {.fill_cache = false});
    ASSERT_ARCHIVE_OK(value);
    ASSERT_TRUE(*value == NoiseOf(number, kValueBytes));
  }

  TestArchive machine_;
};

TEST_F(ColdArchive, AnEmptyMachineDownloadsOnlyIndexesAndContinuesTheHistory) {
  EXPECT_LE(Loaded().LocalBytes(), kLimit);
  EXPECT_LT(machine_.Status().bytes_downloaded, kKeys * kValueBytes / 20);
  EXPECT_GT(machine_.Status().cold_bytes, kKeys * kValueBytes);
  ASSERT_ARCHIVE_OK(machine_.database.Put("new", "1"));
  ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
  EXPECT_EQ(machine_.History().value().size(), 1U);
  EXPECT_LT(machine_.Status().bytes_uploaded, 100'000U);
}

TEST_F(ColdArchive, AColdGetMakesOneRequestAMissAlmostNoneAndAHotGetNone) {
  std::uint64_t before = machine_.Gets();
  for (std::uint64_t i = 0; i < 20; ++i) {
    ExpectValue(i * 499);
  }
  EXPECT_EQ(machine_.Gets() - before, 20U);
  before = machine_.Gets();
  for (std::uint64_t i = 0; i < 20; ++i) {
    ExpectValue(i * 499);
  }
  EXPECT_EQ(machine_.Gets(), before);
  for (std::uint64_t i = 0; i < 2000; ++i) {
    ASSERT_EQ(machine_.database.Get(KeyOf(10 * i + 1)).value(), std::nullopt);
  }
  EXPECT_LE(machine_.Gets() - before, 40U);
}

TEST_F(ColdArchive, TheCacheKeepsHotKeysAndTheLimit) {
  Random random(1);
  for (int round = 0; round < 300; ++round) {
    ExpectValue(random.Below(kKeys));
    const std::uint64_t before = machine_.Gets();
    ExpectValue(1234);
    ASSERT_TRUE(round == 0 || machine_.Gets() == before);
    ASSERT_LE(machine_.LocalBytes(), kLimit + 1024);  // The checksums of the tails.
  }
}

TEST_F(ColdArchive, AScanReadsAheadAndEachByteOnce) {
  const ArchiveStatus before = machine_.Status();
  EXPECT_EQ(ContentOf(machine_.database).value().size(), kKeys);
  const ArchiveStatus after = machine_.Status();
  EXPECT_LT(after.read_requests - before.read_requests, kKeys * kValueBytes / (64 << 10));
  EXPECT_LT(after.bytes_downloaded - before.bytes_downloaded, after.cold_bytes * 11 / 10);
}

TEST_F(ColdArchive, AMultiGetRequestsEachBlockOnce) {
  std::vector<std::string> keys;
  keys.reserve(16);
  for (std::uint64_t i = 0; i < 16; ++i) {
    keys.push_back(KeyOf(i * 1202));
  }
  const std::vector<std::string_view> views(keys.begin(), keys.end());
  const std::uint64_t before = machine_.Gets();
  const auto values = machine_.database.MultiGet(views).value();
  EXPECT_TRUE(values[5] == NoiseOf(5 * 601, kValueBytes));
  EXPECT_LE(machine_.Gets() - before, 16U);
}

TEST_F(ColdArchive, WithoutTheStoreReadsFailForAWhileAndWritesGoOn) {
  machine_.store->SetUnreachable(true);
  const Error error = machine_.database.Get(KeyOf(2)).error();
  EXPECT_EQ(error.code, ErrorCode::kUnavailable);
  EXPECT_TRUE(Mentions(error, machine_.store->Url()));
  const auto content = ContentOf(machine_.database);
  ASSERT_FALSE(content);
  EXPECT_EQ(content.error().code, ErrorCode::kUnavailable);
  for (std::uint64_t i = 0; i < 1500; ++i) {
    ASSERT_ARCHIVE_OK(machine_.database.Put(KeyOf(i * 13 % kKeys * 2 + 1), NoiseOf(i, 1000)));
  }
  const auto compacted = machine_.database.CompactRange();
  ASSERT_FALSE(compacted);
  EXPECT_EQ(compacted.error().code, ErrorCode::kUnavailable);
  ASSERT_ARCHIVE_OK(machine_.database.SetScrub({.bytes_per_second = 1 << 30}));
  machine_.Run(5s);
  EXPECT_GT(machine_.database.GetScrubStatus().passes, 0U);
  EXPECT_FALSE(machine_.database.GetScrubStatus().damage);
  machine_.store->SetUnreachable(false);
  machine_.Run(10s);
  ExpectValue(1);
  EXPECT_LE(machine_.LocalBytes(), kLimit + 1024);
  ASSERT_ARCHIVE_OK(machine_.database.CompactRange());
  EXPECT_EQ(machine_.database.GetStatistics().damaged_tables, 0U);
}

TEST_F(ColdArchive, AnOldIteratorKeepsItsObjects) {
  ASSERT_ARCHIVE_OK(machine_.Close());
  machine_.setup.options.retention = 0s;
  machine_.setup.pace = {.base_interval = 1s, .collection_interval = 1s};
  ASSERT_ARCHIVE_OK(machine_.Open());
  machine_.Run(11min, 10s);  // A new machine first confirms its clock.
  {
    ScanRange rows = machine_.database.Scan();
    ASSERT_ARCHIVE_OK(machine_.database.DeleteRange("", std::nullopt));
    ASSERT_ARCHIVE_OK(machine_.database.CompactRange());
    machine_.Run(10s);
    std::uint64_t count = 0;
    for ([[maybe_unused]] const auto row : rows) {
      ++count;
    }
    ASSERT_ARCHIVE_OK(rows.status());
    EXPECT_EQ(count, kKeys);
  }
  ASSERT_ARCHIVE_OK(machine_.database.CompactRange());
  machine_.Run(10s);
  EXPECT_LT(machine_.store->stored_bytes(), 100'000U);
}

TEST_F(ColdArchive, ACheckpointStandsAlone) {
  ASSERT_ARCHIVE_OK(machine_.database.Checkpoint("/copy"));
  machine_.store->SetUnreachable(true);
  const Database copy =
      DatabaseOf(Engine::Open(machine_.environment(), "/copy", machine_.options).value());
  EXPECT_EQ(ContentOf(copy).value().size(), kKeys);
}

TEST_F(ColdArchive, ItOpensOnlyWithItsArchiveAndComesBackWithoutALimit) {
  ASSERT_ARCHIVE_OK(machine_.Close());
  EXPECT_TRUE(Mentions(machine_.OpenWithoutArchive().error(), "with its archive"));
  EXPECT_TRUE(
      Mentions(Engine::Open(machine_.environment(), kTestDirectory, {.read_only = true}).error(),
               "archive"));
  machine_.setup.options.local_bytes_max = 0;
  ASSERT_ARCHIVE_OK(machine_.Open());
  ASSERT_ARCHIVE_OK(machine_.Close());
  ASSERT_ARCHIVE_OK(machine_.OpenWithoutArchive());
  EXPECT_EQ(ContentOf(machine_.database).value().size(), kKeys);
}

TEST_F(ColdArchive, AnOwnerMayCopyColdTablesToAnotherArchive) {
  ASSERT_ARCHIVE_OK(machine_.Close());
  const auto source = std::exchange(machine_.store, std::make_shared<FaultyObjectStore>());
  machine_.setup.database_id = 7;
  EXPECT_TRUE(Mentions(machine_.Open().error(), "has tables only in"));
  machine_.setup.open_store = [source](const std::string&) -> Result<std::shared_ptr<ObjectStore>> {
    return std::shared_ptr<ObjectStore>(source);
  };
  ASSERT_ARCHIVE_OK(machine_.Open());
  ExpectValue(1);
  ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
  source->SetUnreachable(true);
  ExpectValue(5000);
  EXPECT_EQ(machine_.Restore().value().size(), kKeys);
}

}  // namespace firn::archive_testing::cold
