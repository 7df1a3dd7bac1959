// SPDX-License-Identifier: Apache-2.0
//
// Bounds the size of the whole directory: tables, blob files, log and reserve.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/random.h"
#include "db/compaction/separated_values.h"
#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "engine/similar_values.h"

namespace firn::space_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::uint64_t kMebi = 1 << 20;

std::string Key(std::uint64_t row) { return std::to_string(100'000'000 + row); }

// Its operands cannot be combined without the value.
std::string KeepLast(std::string_view, std::optional<std::string_view>, std::string_view operand) {
  return std::string(operand);
}

struct Store {
  explicit Store(Options options) {
    options.callbacks.merge = KeepLast;
    engine.Open(options).value();
    database = engine.Handle();
  }

  std::string Noise(std::size_t bytes) { return IncompressibleBytes(random, bytes); }
  void Put(std::uint64_t row, std::string_view value, const WriteOptions& options = {}) {
    database->Put(Key(row), value, options).value();
    Pace(value.size());
  }
  void Fill(std::uint64_t rows, std::size_t bytes) {
    for (std::uint64_t row = 0; row < rows; ++row) {
      Put(row, Noise(bytes));
    }
  }
  // Lets background work keep up with the load.
  void Pace(std::uint64_t bytes) {
    if (unpaced_bytes += bytes + 64; unpaced_bytes >= kMebi / 8) {
      unpaced_bytes = 0;
      meter.Run(milliseconds(100));
    }
  }
  // With a heartbeat.
  void Rest(seconds time = seconds(6)) {
    meter.Run(time, [this] { database->Put("heartbeat", "alive").value(); });
  }

  TestEngine engine;
  CostMeter meter{engine};
  Random random{1};
  std::optional<Database> database;
  std::uint64_t unpaced_bytes = 0;
};

void Counters(Store& store) {
  for (int i = 0; i < 100'000; ++i) {
    store.database->Add(Key(store.random.Below(5'000)), 1).value();
    store.Pace(0);
  }
}

// In key order, so that the tables move down unread.
void Merges(Store& store) {
  for (std::uint64_t i = 0; i < 5'000; ++i) {
    store.database->Merge(Key(i / 10), store.Noise(2'000)).value();
    store.Pace(2'000);
  }
}

void Queue(Store& store) {
  store.Fill(1'000, 2'000);
  for (std::uint64_t done = 0; done < 5'000; ++done) {
    store.database->Delete(Key(done)).value();
    store.Put(done + 1'000, store.Noise(2'000));
  }
}

void Expiry(Store& store) {
  for (std::uint64_t row = 0; row < 6'000; ++row) {
    store.Put(row, store.Noise(2'000), {.expire_after = seconds(row % 4 == 0 ? 1'000 : 3)});
  }
}

void HotSet(Store& store) {
  store.Fill(2'000, 2'000);
  for (int i = 0; i < 4'000; ++i) {
    store.Put(10 * store.random.Below(200), store.Noise(2'000));
  }
}

void LargeCompressibleValues(Store& store) {
  for (int i = 0; i < 200; ++i) {
    store.Put(store.random.Below(60), store.Noise(30'000) + std::string(70'000, ' '));
  }
}

void LargeIncompressibleValues(Store& store) {
  for (int i = 0; i < 150; ++i) {
    store.Put(store.random.Below(50), store.Noise(100'000));
  }
}

// The deleted values are a tenth of the uncompressed bytes, but most of the stored ones.
void MixedLargeValues(Store& store) {
  for (std::uint64_t row = 0; row < 500; ++row) {
    store.Put(row, row % 10 == 0 ? store.Noise(50'000) : std::string(50'000, ' '));
  }
  store.database->Flush().value();
  store.Rest();
  for (std::uint64_t row = 0; row < 500; row += 10) {
    store.database->Delete(Key(row)).value();
  }
}

// The tokens are a tenth of the uncompressed bytes, but most of the stored ones.
void FillWithTokens(Store& store, const WriteOptions& token_options) {
  for (std::uint64_t row = 0; row < 20'000; row += 2) {
    store.Put(row, SimilarValue(row, 2'000, {.words = 2}));
    store.Put(row + 1, store.Noise(200), token_options);
  }
  store.database->CompactRange().value();
}

void ExpiredTokens(Store& store) {
  FillWithTokens(store, {.expire_after = seconds(30)});
  store.Rest(seconds(30));
}

void DeletedTokens(Store& store) {
  FillWithTokens(store, {});
  for (std::uint64_t row = 1; row < 20'000; row += 2) {
    store.database->Delete(Key(row)).value();
  }
}

void OneHugeValue(Store& store) {
  const std::string value = store.Noise(7 * kMebi);
  for (int i = 0; i < 3; ++i) {
    store.Put(0, value);
  }
}

void RangeDeletes(Store& store) {
  store.Fill(6'000, 2'000);
  for (std::uint64_t row = 0; row < 6'000; row += 100) {
    store.database->DeleteRange(Key(row), Key(row + 70)).value();
  }
}

struct Workload {
  const char* name;
  void (*run)(Store&);

  friend std::ostream& operator<<(std::ostream& out, const Workload& it) { return out << it.name; }
};

constexpr auto kWorkloads = std::to_array<Workload>({
    {"Counters", Counters},
    {"Merges", Merges},
    {"Queue", Queue},
    {"Expiry", Expiry},
    {"HotSet", HotSet},
    {"LargeCompressibleValues", LargeCompressibleValues},
    {"LargeIncompressibleValues", LargeIncompressibleValues},
    {"MixedLargeValues", MixedLargeValues},
    {"ExpiredTokens", ExpiredTokens},
    {"DeletedTokens", DeletedTokens},
    {"OneHugeValue", OneHugeValue},
    {"RangeDeletes", RangeDeletes},
});

// The number is the size of memtables and tables in MiB. The default holds a whole workload.
class SpaceAtRest : public testing::TestWithParam<std::tuple<Workload, unsigned>> {};

INSTANTIATE_TEST_SUITE_P(Workloads, SpaceAtRest,
                         testing::Combine(testing::ValuesIn(kWorkloads), testing::Values(1u, 64u)),
                         [](const auto& test) {
                           return std::get<0>(test.param).name +
                                  std::to_string(std::get<1>(test.param));
                         });

TEST_P(SpaceAtRest, ReturnsToTheLiveDataAndThenNothingIsWritten) {
  const auto& [workload, mebibytes] = GetParam();
  Store store({.memtable_bytes = mebibytes * kMebi, .table_bytes = mebibytes * kMebi});
  workload.run(store);
  store.Rest();
  const std::uint64_t directory = store.meter.directory_bytes();
  const std::uint64_t tables = store.meter.space();
  store.meter.Reset();
  store.Rest();
  EXPECT_EQ(store.meter.written(), 0u);
  EXPECT_EQ(store.meter.read(), 0u);

  store.database->CompactRange().value();
  store.Rest();
  const std::uint64_t live = store.meter.space();
  std::printf("%.1f MB hold %.1f MB\n", static_cast<double>(directory) / 1e6,
              static_cast<double>(live) / 1e6);
  EXPECT_LE(tables, live * 13 / 10 + kMebi);
  EXPECT_LE(directory, live * 13 / 10 + 5 * kMebi);
}

TEST(Space, ATrickleIsSeldomFlushedAndTakesLittle) {
  Store store({});
  std::uint64_t peak = 0;
  store.meter.Run(seconds(60), [&] {
    store.database->Put("state", store.Noise(10'000)).value();
    peak = std::max(peak, store.meter.directory_bytes());
  });
  EXPECT_LE(store.database->GetStatistics().flushes, 5u);
  EXPECT_LE(peak, 9 * kMebi);
}

TEST(Space, ShortPausesCauseNoFlush) {
  Store store({});
  for (int burst = 0; burst < 3; ++burst) {
    store.Fill(20, 100'000);
    store.Rest(seconds(1));
  }
  EXPECT_EQ(store.database->GetStatistics().flushes, 0u);
}

TEST(Space, ALargeSegmentOfAKilledProcessIsReleased) {
  Store store({});
  store.Fill(20, 100'000);
  store.database->Flush().value();
  store.database->Put("last", "write").value();
  store.database.reset();
  store.engine.CrashByKill();
  store.engine.Open({}).value();
  ASSERT_GT(store.meter.directory_bytes(), 10 * kMebi);
  store.meter.Run(seconds(3));
  EXPECT_LT(store.meter.directory_bytes(), 4 * kMebi);
}

// Each blob file has enough values to be referenced by every table.
TEST(Space, InsertsOfLargeValuesAreRelocatedInSteps) {
  constexpr std::uint64_t kValueBytes = 2'000;
  std::uint64_t largest_job = 0;
  Options options{.memtable_bytes = 128 << 10, .table_bytes = 128 << 10};
  options.block_bytes = 2 << 10;
  options.callbacks.event = [&](const Event& event) {
    largest_job = std::max(largest_job, event.bytes);
  };
  Store store(options);
  for (int i = 0; i < 12'000; ++i) {
    store.Put(store.random.Below(100'000'000), store.Noise(kValueBytes));
  }
  store.Rest();
  EXPECT_LT(largest_job, store.meter.space() / 7);
  EXPECT_LT(store.meter.written(), store.meter.space() * 9 / 4);
  store.engine.engine().CurrentViewReference()->version->ForEachTable(
      [](int, const TableMeta& table) {
        EXPECT_LE(table.properties.blob_uses.size(), kBlobFilesPerTableMax);
      });
}

TEST(Space, OperandsMoveDownToTheirValuesOnceASnapshotIsReleased) {
  Store store({});
  store.Fill(200, 1'000);
  store.database->CompactRange().value();
  store.database->CompactLevel(1).value();
  std::optional<Snapshot> snapshot = store.database->TakeSnapshot();
  for (std::uint64_t row = 0; row < 200; ++row) {
    store.database->Merge(Key(row), store.Noise(1'000)).value();
  }
  store.database->Flush().value();
  store.meter.Run(seconds(3));
  EXPECT_EQ(store.engine.EntriesInTables(), 400u);
  snapshot.reset();
  store.meter.Run(seconds(3));
  EXPECT_EQ(store.engine.EntriesInTables(), 200u);
}

TEST(Space, OperandsWithoutAnOperatorAreRewrittenOnlyOnce) {
  Store store({.auto_compaction = false});
  store.database->Merge("key", store.Noise(2'000)).value();
  store.database->Flush().value();
  store.database.reset();
  store.engine.Close().value();
  store.engine.Open({}).value();
  store.meter.Run(seconds(5));
  EXPECT_EQ(store.engine.engine().GetStatistics().compactions, 2u);  // The first only moves it.
}

TEST(Space, CompactRangeInStepsRewritesTheTablesThatItMoves) {
  Store store({.table_bytes = 64 << 10, .auto_compaction = false});
  store.Fill(1'000, 1'000);
  store.database->CompactRange().value();
  store.database->CompactLevel(1).value();
  {
    store.Put(2'000, "deleted");
    const Snapshot snapshot = store.database->TakeSnapshot();
    store.database->Delete(Key(2'000)).value();
    store.database->Flush().value();
    store.database->CompactLevel(0).value();
  }
  store.engine.files().LeaveFree(kTestDirectory, kMebi / 2);
  store.database->CompactRange().value();
  EXPECT_EQ(store.engine.EntriesInTables(), 1'000u);
}

// The first step combines eight small blob files, and the second deletes one of their values.
TEST(Space, CompactRangeInStepsLeavesNoDeletedValueInTheFilesThatItWrites) {
  Store store({.table_bytes = kMebi, .auto_compaction = false});
  const auto add_blob_files = [&store](std::uint64_t first_row, std::uint64_t step) {
    for (std::uint64_t row = first_row; row < first_row + 4 * step; row += step) {
      store.Put(row, store.Noise(5'000));
      store.database->Flush().value();
    }
  };
  store.Fill(4'000, 1'000);
  add_blob_files(100, 100);
  store.database->CompactRange().value();
  store.database->CompactLevel(1).value();
  add_blob_files(10, 1);
  store.database->CompactLevel(0).value();
  store.database->Delete(Key(400)).value();
  store.database->Flush().value();
  store.database->CompactLevel(0).value();
  store.engine.files().LeaveFree(kTestDirectory, 3 * kMebi);
  store.database->CompactRange().value();
  const std::vector<BlobFileInfo> files = store.engine.engine().BlobFiles();
  ASSERT_EQ(files.size(), 1u);
  EXPECT_EQ(files[0].garbage_bytes, 0u);
}

}  // namespace
}  // namespace firn::space_test
