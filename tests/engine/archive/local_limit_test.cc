// SPDX-License-Identifier: Apache-2.0
//
// What a local limit keeps on the disk, and what it keeps off it (I-A29).
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>

#include "archive/cold/pinned_blocks.h"
#include "archive/format/archive_manifest.h"
#include "base/random.h"
#include "db/directory/directory.h"
#include "db/tree/lanes.h"
#include "engine/archive/archive_testing.h"
#include "engine/archive/disk_use_testing.h"

namespace firn::local_limit_test {
namespace {

using namespace archive_testing;

constexpr std::uint64_t kLimit = 12 << 20;
constexpr std::uint64_t kValueBytes = 2000;

enum class Writes : std::uint8_t {
  kOverwrites,
  kInserts,
  kInsertsIntoOneRange,
  kInsertsAndACounter
};

struct Load {
  const char* name;
  std::uint64_t data_per_limit;
  Writes writes;
  std::uint64_t value_bytes = kValueBytes;
};

void PrintTo(const Load& load, std::ostream* out) { *out << load.name; }

using LocalLimit = testing::TestWithParam<Load>;

TEST_P(LocalLimit, HoldsForTheWholeDirectoryAtDefaultOptions) {
  const Load& load = GetParam();
  std::uint64_t peak = 0;
  std::uint64_t tails = 0;
  TestArchive machine(1, 4);
  for (const Lane lane : {kCompactionLane, kOverdueLane}) {  // They wait for uploads.
    machine.scheduler->KeepOutermost(lane);
  }
  machine.setup.options.local_bytes_max = kLimit;
  Environment environment = machine.environment();
  environment.holds_reserve = true;
  machine.database = DatabaseOf(
      OpenArchivedEngine(environment, kTestDirectory, {}, machine.CurrentSetup()).value());
  ASSERT_ARCHIVE_OK(machine.database.SetOptions({.memtable_bytes = 32 << 20}));
  bool has_grown = false;
  machine.files->SetHook([&](const Operation& operation) {
    has_grown |= operation.kind == OperationKind::kAllocate ||
                 (operation.kind == OperationKind::kSync && operation.path.ends_with(".sst"));
    if (operation.kind == OperationKind::kDelete && std::exchange(has_grown, false)) {
      // As the manual says, tails beyond a third of the limit need room of their own.
      const DiskUse use = DiskUseOf(machine);
      peak = std::max(peak, use.all - use.tails + std::min(use.tails, kLimit / 3));
      tails = std::max(tails, use.tails);
    }
  });
  const std::uint64_t keys = load.data_per_limit * kLimit / load.value_bytes;
  const std::string noise = NoiseOf(1, 1 << 20);
  Random random(1);
  for (std::uint64_t i = 0; i < 2 * keys; ++i) {
    std::string key = KeyOf(i < keys ? i : random.Below(keys));
    if (i >= keys && load.writes != Writes::kOverwrites) {
      key = (load.writes == Writes::kInsertsIntoOneRange ? KeyOf(keys / 2) : key) +
            std::to_string(random.Below(UINT32_MAX));
    }
    ASSERT_ARCHIVE_OK(machine.database.Put(
        key, std::string_view(noise).substr(random.Below(1'000'000), load.value_bytes)));
    if (load.writes == Writes::kInsertsAndACounter && i % 200 == 0) {
      ASSERT_ARCHIVE_OK(machine.database.Add("count", 1));
    }
    if (i % 2000 == 0) {
      machine.Run(250ms);
    }
  }
  machine.Run(5s);
  ASSERT_ARCHIVE_OK(machine.database.CompactRange());
  for (int i = 0; i < 300; ++i) {  // Fills the cache.
    ASSERT_TRUE(machine.database.Get(KeyOf(random.Below(keys))).value());
  }
  machine.Run(5s);
  machine.files->SetHook(nullptr);
  std::printf("peak %.2f of the limit, tails %.2f\n", static_cast<double>(peak) / kLimit,
              static_cast<double>(tails) / kLimit);
  EXPECT_LE(peak, kLimit + kLimit / 4);
  EXPECT_LE(machine.Status().local_bytes, kLimit);
  EXPECT_NEAR(static_cast<double>(machine.Status().local_bytes),
              static_cast<double>(DiskUseOf(machine).all), 0.01 * kLimit);
}

INSTANTIATE_TEST_SUITE_P(Small, LocalLimit,
                         testing::Values(Load{"Overwrites", 2, Writes::kOverwrites}),
                         testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Large, LocalLimit,
                         testing::Values(Load{"Overwrites", 20, Writes::kOverwrites},
                                         Load{"Inserts", 4, Writes::kInserts},
                                         Load{"Counter", 4, Writes::kInsertsAndACounter},
                                         Load{"OneRange", 4, Writes::kInsertsIntoOneRange},
                                         Load{"Blobs", 4, Writes::kOverwrites, 8000}),
                         testing::PrintToStringParamName());

TEST(BacklogOfAnOutage, EvictsNoTableThatFitsTheLimit) {
  TestArchive machine;
  machine.options = {.memory_budget_bytes = 4 << 20, .memtable_bytes = 256 << 10};
  machine.setup.options.local_bytes_max = 4 << 20;
  ASSERT_ARCHIVE_OK(machine.OpenWithoutArchive());
  machine.database.Put("a", NoiseOf(1, 100'000)).value();
  ASSERT_ARCHIVE_OK(machine.database.Flush());
  ASSERT_ARCHIVE_OK(machine.Close());
  ASSERT_ARCHIVE_OK(machine.Open());
  ASSERT_ARCHIVE_OK(machine.database.SyncArchive());
  machine.store->SetUnreachable(true);
  for (std::uint64_t i = 0; i < 3000; ++i) {
    machine.database.Put("z", NoiseOf(i, kValueBytes)).value();
    if (i % 100 == 0) {
      machine.Run(250ms);
    }
  }
  EXPECT_GT(machine.Status().local_bytes, 4U << 20);
  EXPECT_EQ(machine.Status().cold_bytes, 0U);
  ASSERT_ARCHIVE_OK(machine.database.Get("a"));
}

// The store refuses puts but serves gets, above a full level 0 and cold data.
class RefusedUploads : public testing::Test {
 protected:
  static constexpr std::uint64_t kSmallLimit = 4 << 20;
  static constexpr std::uint64_t kKeys = 10'000;
  // A step has one output, which may begin just below the limit.
  static constexpr std::uint64_t kBytesMax = kSmallLimit + (2 << 20);

  RefusedUploads() {
    for (const Lane lane : {kCompactionLane, kOverdueLane}) {  // They wait for uploads.
      machine_.scheduler->KeepOutermost(lane);
    }
    machine_.options = {.compression = Compression::kNone};
    machine_.options.level0_tables_max = 4;
    machine_.setup.options.local_bytes_max = kSmallLimit;
    machine_.Open().value();
    machine_.database.SetOptions({.auto_compaction = false}).value();
    Write(2 * kKeys);
    machine_.database.Flush().value();
    machine_.Run(5s);
    machine_.store->SetHook([](StoreRequest request, std::string_view) {
      return request == StoreRequest::kPut ? StoreFault::kFail : StoreFault::kNone;
    });
  }

  void Write(std::uint64_t count) {
    for (; count > 0; --count) {
      machine_.database.Put(KeyOf(random_.Below(kKeys)), value_).value();
    }
  }
  std::size_t level0_tables() { return machine_.database.Levels()[0].tables.size(); }

  const std::string value_ = NoiseOf(1, kValueBytes);
  Random random_{1};
  TestArchive machine_{1, 4};
};

TEST_F(RefusedUploads, HoldBackCompactionsOfColdTablesUntilUploadsWork) {
  const std::size_t found = level0_tables();
  machine_.database.SetOptions({.auto_compaction = true}).value();
  machine_.Run(60s);
  EXPECT_GT(machine_.database.GetStatistics().compaction_bytes_read, 0U);
  EXPECT_LE(DiskUseOf(machine_).all, kBytesMax);
  EXPECT_GT(level0_tables(), found / 2);
  machine_.store->SetHook(nullptr);
  machine_.Run(120s);
  EXPECT_LE(level0_tables(), machine_.options.level0_tables_max);
  EXPECT_LE(machine_.Status().local_bytes, kSmallLimit);
}

TEST_F(RefusedUploads, FailAManualCompactionOfColdTables) {
  const Content before = ContentOf(machine_.database).value();
  for (int attempt = 0; attempt < 5; ++attempt) {
    const Result<CompactionResult> result = machine_.database.CompactRange();
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().code, ErrorCode::kUnavailable);
    EXPECT_LE(DiskUseOf(machine_).all, kBytesMax);
  }
  machine_.store->SetHook(nullptr);
  machine_.Run(120s);
  ASSERT_ARCHIVE_OK(machine_.database.CompactRange());
  EXPECT_TRUE(ContentOf(machine_.database).value() == before);
}

TEST_F(RefusedUploads, LetWritersGoOnAboveAFullLevel0) {
  constexpr std::uint64_t kWrites = 200;
  constexpr std::uint64_t kRounds = 15;
  machine_.database.SetOptions({.auto_compaction = true}).value();
  for (std::uint64_t round = 0; round < kRounds; ++round) {
    Write(kWrites);
    machine_.Run(1s);
  }
  // Each write is in a table and in the backlog.
  EXPECT_LE(DiskUseOf(machine_).all, kBytesMax + 2 * kRounds * kWrites * kValueBytes);
}

TEST(TailsOfColdTables, AreReportedOnceIfTheyOutgrowTheLimit) {
  int warnings = 0;
  TestArchive machine;
  machine.options = {};
  machine.options.bloom_bits_per_key = 32;
  machine.setup.options.local_bytes_max = 1 << 20;
  machine.setup.notify = [&warnings](const ArchiveNotice& notice) {
    warnings += notice.text.find("local limit") != std::string::npos ? 1 : 0;
  };
  ASSERT_ARCHIVE_OK(machine.Open());
  for (std::uint64_t i = 0; i < 150'000; ++i) {
    machine.database.Put(KeyOf(i), "").value();
    ASSERT_TRUE(i > 50'000 || warnings == 0);
  }
  machine.Run(5s);
  EXPECT_EQ(warnings, 1);
}

// Every table leaves the disk.
class AllCold : public testing::Test {
 protected:
  static constexpr std::uint64_t kKeys = 400;

  explicit AllCold(std::optional<std::uint64_t> replica_of = {}) {
    machine_.setup.database_id = replica_of;
    machine_.options = {.memtable_bytes = 128 << 10, .table_bytes = 128 << 10};
    machine_.setup.options.local_bytes_max = machine_.setup.pace.local_bytes_min = 1;
    machine_.setup.pace.read_back_bytes = 1;
    machine_.Open().value();
  }

  // Later keys expire later.
  void Fill(Database& database, std::chrono::milliseconds lifetime = {}) {
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      WriteOptions options;
      if (lifetime > 0ms) {
        options.expire_after = lifetime + static_cast<int>(i) * 100ms;
      }
      database.Put(KeyOf(i), NoiseOf(i, kValueBytes), options).value();
    }
    database.Flush().value();
    machine_.Run(5s);
  }

  static void ReopenWithoutStore(TestArchive& machine) {
    machine.Close().value();
    machine.store->SetUnreachable(true);
    machine.Open().value();
  }

  void FillKeyspace() {
    Database logs = machine_.database.Keyspace("logs").value();
    Fill(logs);
    Fill(machine_.database);
  }

  static void ExpectKeyspacesWithoutStore(TestArchive& machine) {
    ReopenWithoutStore(machine);
    ASSERT_ARCHIVE_OK(machine.database.Keyspaces());
    ASSERT_ARCHIVE_OK(machine.database.Keyspace("new"));
    Result<Database> logs = machine.database.Keyspace("logs");
    ASSERT_ARCHIVE_OK(logs);
    ASSERT_ARCHIVE_OK(logs->Put("key", "value"));
    EXPECT_FALSE(ContentOf(machine.database));
  }

  TestArchive machine_;
};

TEST_F(AllCold, KeyspacesOpenWithoutTheStore) {
  FillKeyspace();
  ExpectKeyspacesWithoutStore(machine_);
}

TEST_F(AllCold, DamagedPinnedBlocksAreFetchedAgain) {
  FillKeyspace();
  ASSERT_ARCHIVE_OK(machine_.Close());
  int damaged = 0;
  for (const std::string& name : machine_.memory->List(kTestDirectory).value()) {
    if (name.starts_with(kPinnedFilePrefix)) {
      machine_.memory->SetContent(JoinPath(kTestDirectory, name), "damaged content");
      ++damaged;
    }
  }
  ASSERT_GT(damaged, 0);
  ASSERT_ARCHIVE_OK(machine_.Open());
  machine_.Run(5s);
  ExpectKeyspacesWithoutStore(machine_);
}

TEST_F(AllCold, KeysThatResembleTheRowsOfANodeLeaveTheDisk) {
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    machine_.database.Put(std::string(4, '\xff') + "s" + KeyOf(i), NoiseOf(i, kValueBytes)).value();
  }
  Fill(machine_.database);
  ASSERT_GT(machine_.Status().cold_bytes, 2 * kKeys * kValueBytes);
  for (const std::string& name : machine_.memory->List(kTestDirectory).value()) {
    if (name.starts_with(kPinnedFilePrefix)) {
      EXPECT_LT(ReadWholeFile(*machine_.memory, JoinPath(kTestDirectory, name))->size(), 32U << 10);
    }
  }
}

class AllColdOnANode : public AllCold {
 protected:
  AllColdOnANode() : AllCold(7) {}
};

TEST_F(AllColdOnANode, SessionsAreReadWithoutTheStore) {
  ScanOptions sessions;
  const std::string prefix = std::string(4, '\xff') + "s";
  sessions.prefix = prefix;
  for (std::uint64_t i = 0; i < 500; ++i) {
    machine_.database.Put(prefix + KeyOf(i), NoiseOf(i, 100)).value();
  }
  Fill(machine_.database);
  ReopenWithoutStore(machine_);
  EXPECT_EQ(machine_.database.Count(sessions).value_or(0), 500U);
}

TEST_F(AllCold, ExpiredTablesAreDroppedWithoutADownload) {
  Fill(machine_.database, 1min);
  Fill(machine_.database, 1min);
  ASSERT_ARCHIVE_OK(machine_.Close());
  ASSERT_ARCHIVE_OK(machine_.Open());
  machine_.Run(20s, 1s);
  const ArchiveStatus before = machine_.Status();
  ASSERT_GT(before.cold_bytes, kKeys * kValueBytes);
  machine_.Run(2min, 1s);
  EXPECT_EQ(machine_.Status().cold_bytes, 0U);
  EXPECT_LT(machine_.Status().bytes_downloaded - before.bytes_downloaded, before.cold_bytes / 50);
}

TEST_F(AllCold, AnExpiredTableKeepsHidingOlderValues) {
  Fill(machine_.database);
  Fill(machine_.database, 1min);
  machine_.Run(3min, 1s);
  EXPECT_EQ(machine_.database.Count().value(), 0U);
}

TEST_F(AllCold, ExpiryKeepsAPermanentKeyAndEndsAnOperand) {
  machine_.database.Put(KeyOf(1) + "permanent", "value").value();
  Fill(machine_.database, 10s);
  machine_.database.Append(KeyOf(200), "operand").value();
  machine_.Run(2min, 1s);
  EXPECT_EQ(ContentOf(machine_.database).value(), (Content{{KeyOf(1) + "permanent", "value"}}));
}

TEST(SavedPiece, IsWrittenAndUploadedOneFrameAtATime) {
  TestArchive machine;
  machine.options = {.memory_budget_bytes = 16 << 20, .memtable_bytes = 4 << 20};
  ASSERT_ARCHIVE_OK(machine.Open());
  ASSERT_ARCHIVE_OK(machine.database.SyncArchive());
  machine.store->SetUnreachable(true);
  for (std::uint64_t i = 0; i < 1000; ++i) {
    machine.database.Put(KeyOf(i), NoiseOf(i, kValueBytes)).value();
  }
  std::map<OperationKind, int> counts;
  machine.files->SetHook([&counts](const Operation& operation) {
    counts[operation.kind] += operation.path.find("ARCHIVE-PIECE") != std::string::npos ? 1 : 0;
  });
  EXPECT_FALSE(machine.Close());
  machine.store->SetUnreachable(false);
  EXPECT_TRUE(machine.Open() && machine.database.SyncArchive());
  machine.files->SetHook(nullptr);
  EXPECT_GE(counts[OperationKind::kWrite], 15);
  EXPECT_GE(counts[OperationKind::kRead], 15);
  EXPECT_EQ(machine.Status().gaps, 0U);
  EXPECT_EQ(machine.Restore().value().size(), 1000U);
}

}  // namespace
}  // namespace firn::local_limit_test
