// SPDX-License-Identifier: Apache-2.0
//
// Bounds what workloads cost in bytes written, bytes read and space. The options are the defaults
// divided by 256, so a megabyte here stands for a quarter of a gigabyte.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "engine/cost_meter.h"
#include "engine/engine_testing.h"

namespace firn::cost_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::uint64_t kKibi = 1 << 10;
constexpr std::uint64_t kMebi = 1 << 20;
constexpr std::size_t kSmall = 200;
constexpr std::size_t kLarge = 8'000;  // Separated.

Options ScaledOptions() {
  Options options;
  options.memory_budget_bytes = 16 * kMebi;
  options.memtable_bytes = 256 * kKibi;
  options.table_bytes = 256 * kKibi;
  options.level0_bytes_max = 2 * kMebi;
  options.block_bytes = 2 * kKibi;
  options.wal_append = WalAppend::kWrite;
  return options;
}

std::string KeyOf(std::string_view prefix, std::uint64_t number) {
  char digits[24];
  std::snprintf(digits, sizeof digits, "%08llu", static_cast<unsigned long long>(number));
  return std::string(prefix) + digits;
}

double Ratio(std::uint64_t a, std::uint64_t b) {
  return static_cast<double>(a) / static_cast<double>(b);
}

// A database whose background work keeps pace with a steady write load.
class Store {
 public:
  explicit Store(const Options& options = ScaledOptions(), std::uint64_t seed = 1)
      : options_(options), engine_(seed), random_(seed) {
    Open();
  }

  void Reopen() {
    database_.reset();
    engine_.Close().value();
    Open();
  }

  std::string_view Value(std::size_t bytes) {
    return std::string_view(pool_).substr(random_.Below(pool_.size() - bytes), bytes);
  }
  void Put(Database& into, std::string_view key, std::size_t value_bytes) {
    into.Put(key, Value(value_bytes)).value();
    NoteWritten(key.size() + value_bytes);
  }
  void Put(std::string_view key, std::size_t value_bytes) { Put(database(), key, value_bytes); }
  void Fill(std::string_view prefix, std::uint64_t count, std::size_t value_bytes) {
    for (std::uint64_t number = 0; number < count; ++number) {
      Put(KeyOf(prefix, number), value_bytes);
    }
  }
  void NoteWritten(std::uint64_t bytes) {
    constexpr std::uint64_t kBytesPerTick = 64 * kKibi;
    if (const std::uint64_t before = std::exchange(given_, given_ + bytes);
        before / kBytesPerTick != given_ / kBytesPerTick) {
      meter_.Run(milliseconds(100));
    }
  }

  // Lets time pass without load, perhaps with a heartbeat.
  void Rest(bool trickle = false, milliseconds time = seconds(3)) {
    meter_.Run(time, [this, trickle] {
      if (trickle) {
        database().Put("heartbeat", "alive").value();
      }
    });
  }
  // Compacts everything and starts to measure.
  void Prepare() {
    database().CompactRange().value();
    Rest();
    meter_.Reset();
    given_ = 0;
  }
  // Compares the space with what a full compaction leaves.
  double SpaceAmplification() {
    const std::uint64_t space = meter_.space();
    database().CompactRange().value();
    Rest();
    return Ratio(space, meter_.space());
  }
  double WriteAmplification() const { return Ratio(meter_.written(), given_); }

  std::uint64_t tables() { return engine_.engine().CurrentViewReference()->version->table_count(); }
  Database& database() { return *database_; }
  TestEngine& engine() { return engine_; }
  CostMeter& meter() { return meter_; }
  Random& random() { return random_; }

 private:
  void Open() {
    engine_.Open(options_).value();
    database_ = engine_.Handle();
  }

  const Options options_;
  TestEngine engine_;
  CostMeter meter_{engine_};
  Random random_;
  const std::string pool_ = IncompressibleBytes(random_, 256 * kKibi);
  std::optional<Database> database_;
  std::uint64_t given_ = 0;
};

// The parameter says whether a heartbeat runs meanwhile.
class SpaceReturns : public testing::TestWithParam<bool> {
 protected:
  static void Expect(Store& store) {
    store.Rest(GetParam());
    EXPECT_LE(store.SpaceAmplification(), 1.3);
  }
};
INSTANTIATE_TEST_SUITE_P(Cost, SpaceReturns, testing::Bool());

TEST_P(SpaceReturns, AfterKeyspacesAreDropped) {
  constexpr std::uint64_t kTenants = 100;
  Store store;
  for (std::uint64_t tenant = 0; tenant < kTenants; ++tenant) {
    Database keyspace = store.database().Keyspace(KeyOf("tenant", tenant)).value();
    for (std::uint64_t row = 0; row < 20; ++row) {
      store.Put(keyspace, KeyOf("", row), 500);
    }
  }
  store.Prepare();
  for (std::uint64_t tenant = 0; tenant < kTenants; ++tenant) {
    if (tenant % 5 != 0) {
      store.database().DropKeyspace(KeyOf("tenant", tenant)).value();
    }
  }
  Expect(store);
}

TEST_P(SpaceReturns, AfterRangesAreDeletedJustBeforeARestart) {
  Store store;
  store.Fill("", 2'000, 500);
  store.Prepare();
  for (std::uint64_t first = 0; first < 2'000; first += 100) {
    store.database().DeleteRange(KeyOf("", first + 20), KeyOf("", first + 100)).value();
  }
  store.Reopen();
  Expect(store);
}

// Their mean size is that of the many small rows.
TEST_P(SpaceReturns, AfterAFewLargeObjectsAreDeleted) {
  Store store;
  store.Fill("object", 20, 100'000);
  store.Fill("row", 3'000, 50);
  store.Prepare();
  for (std::uint64_t number = 0; number < 18; ++number) {
    store.database().Delete(KeyOf("object", number)).value();
  }
  Expect(store);
}

TEST_P(SpaceReturns, AfterValuesAreEmptied) {
  for (const std::size_t bytes : {std::size_t{1'000}, kLarge}) {
    Store store;
    store.Fill("block", kMebi / bytes, bytes);
    store.Prepare();
    store.Fill("block", kMebi / bytes * 3 / 4, 0);
    Expect(store);
  }
}

TEST_P(SpaceReturns, AfterLessThanHalfHasExpired) {
  Store store;
  const auto soon =
      std::chrono::system_clock::time_point(store.engine().engine().UnixNow() + seconds(20));
  for (std::uint64_t number = 0; number < 2'000; ++number) {
    WriteBatch batch;
    number % 5 < 2 ? batch.Put(KeyOf("", number), store.Value(500), soon)
                   : batch.Put(KeyOf("", number), store.Value(500));
    store.database().Write(batch).value();
  }
  store.Prepare();
  store.Reopen();
  store.Rest(GetParam(), seconds(20));
  Expect(store);
}

TEST(Cost, AFilterRevisitsTablesAfterThirtyDays) {
  bool is_retired = false;
  Options options = ScaledOptions();
  options.callbacks.filter = [&is_retired](std::string_view, std::string_view key,
                                           std::string_view) {
    return FilterVerdict{is_retired && key.starts_with("2025") ? FilterVerdict::Action::kDelete
                                                               : FilterVerdict::Action::kKeep};
  };
  Store store(options);
  store.Fill("2025", 100, kLarge);
  store.Fill("2026", 500, kSmall);
  store.Prepare();
  is_retired = true;
  store.engine().clock().Advance(std::chrono::days(29));
  store.Reopen();
  store.Rest();
  EXPECT_GT(store.meter().space(), 100 * kLarge);
  store.engine().clock().Advance(std::chrono::days(2));
  store.Rest(true);
  EXPECT_LT(store.meter().space(), 700 * kSmall);
  store.meter().Reset();
  store.Rest(true);
  EXPECT_EQ(store.meter().written(), 0u);
}

TEST(Cost, TablesDoNotAgeWithoutAFilter) {
  Store store;
  store.Fill("", 500, kSmall);
  store.Prepare();
  store.engine().clock().Advance(std::chrono::days(400));
  store.Rest();
  EXPECT_LT(store.meter().written(), kKibi);
}

TEST(Cost, FrequentCheckpointsLeaveFewTables) {
  Options options;
  options.wal_append = WalAppend::kWrite;
  Store store(options);
  for (std::uint64_t event = 0; event < 3'000; ++event) {
    store.Put(KeyOf("event", event), 100);
    if (event % 10 == 9) {
      store.database().Flush().value();
      store.Rest(false, milliseconds(400));
    }
  }
  EXPECT_LE(store.tables(), 30u);
  EXPECT_LE(store.WriteAmplification(), 6);
}

// Compactions within level 0 leave its older tables, and the data that those hold, in place.
TEST(Cost, SmallRunsKeepTheirTombstonesAndYieldToABulkLoad) {
  Options options = ScaledOptions();
  options.level0_tables_max = 4;
  Store store(options);
  store.Fill("m", 2'000, kSmall);
  store.Prepare();
  const auto flush = [&store](std::string_view key, std::size_t bytes) {
    store.Put("m00000000+", bytes);
    store.Put(key, bytes);
    store.database().Flush().value();
    store.engine().scheduler().RunUntilIdle();
  };
  flush("z1", 1'000);
  flush("z2", 1);
  BulkLoad load = store.database().BeginBulkLoad().value();
  load.Put("z2", "loaded").value();
  store.database().Delete("z1").value();
  flush("z3", 1);
  flush("z4", 1);
  ASSERT_EQ(store.database().Levels()[0].tables.size(), 2u);
  load.Finish().value();
  EXPECT_EQ(store.engine().Get("z1").value(), std::nullopt);
  EXPECT_EQ(store.engine().Get("z2").value(), "loaded");
}

struct Traffic {
  std::uint64_t written;
  std::uint64_t read;
};

void ExpectGrowsSlowly(const std::function<Traffic(std::uint64_t scale)>& run) {
  const Traffic small = run(1);
  const Traffic large = run(10);
  EXPECT_LE(large.written, 3 * small.written);
  // Beyond its compactions, a small store reads nothing.
  EXPECT_LE(large.read, 3 * std::max(small.read, small.written));
}

TEST(Cost, AFlushCostsWhatItChanges) {
  ExpectGrowsSlowly([](std::uint64_t scale) {
    Options options = ScaledOptions();
    options.table_bytes = options.memtable_bytes = 4 * kMebi;
    options.level0_bytes_max = 32 * kMebi;
    Store store(options);
    store.Fill("", scale * 1'000, 500);
    store.Prepare();
    for (int block = 0; block < 48; ++block) {
      for (int i = 0; i < 2; ++i) {
        store.Put(KeyOf("", store.random().Below(scale * 1'000)) + "+", 400);
      }
      store.database().Flush().value();
      store.Rest(false, milliseconds(400));
    }
    EXPECT_LE(store.WriteAmplification(), 7.6);  // RocksDB's.
    return Traffic{store.meter().written(), store.meter().read()};
  });
}

// The updates are enough to move level 0 down several times.
TEST(Cost, AColdKeyspaceBetweenBusyOnesIsLeftAlone) {
  ExpectGrowsSlowly([](std::uint64_t scale) {
    Store store;
    std::vector<Database> keyspaces;
    for (const char* name : {"before", "cold", "after"}) {
      keyspaces.push_back(store.database().Keyspace(name).value());
      for (std::uint64_t row = 0; row < (keyspaces.size() == 2 ? 300 * scale : 10); ++row) {
        store.Put(keyspaces.back(), KeyOf("", row), 1'000);
      }
    }
    store.Prepare();
    for (int batch = 0; batch < 48; ++batch) {
      for (std::size_t i = 0; i < 4; ++i) {
        store.Put(keyspaces[i % 2 * 2], KeyOf("", store.random().Below(10)), 1'000);
      }
      store.database().Flush().value();
      store.Rest(false, milliseconds(400));
    }
    EXPECT_LE(store.WriteAmplification(), 5);
    return Traffic{store.meter().written(), store.meter().read()};
  });
}

TEST(Cost, DocumentsOfEverySizeAreCompressed) {
  for (const std::size_t bytes : {600u, 6'000u, 300'000u}) {
    Store store;
    const std::uint64_t count = 600'000 / bytes;
    for (std::uint64_t number = 0; number < count; ++number) {
      std::string text;
      while (text.size() < bytes) {
        text += R"({"order":)" + std::to_string(store.random().Below(1'000'000)) +
                R"(,"status":"shipped","currency":"EUR","gift_wrapped":false},)";
      }
      store.database().Put(KeyOf("", number), text.substr(0, bytes)).value();
    }
    store.Prepare();
    EXPECT_LE(Ratio(store.meter().space(), count * bytes), 0.3) << bytes;
  }
}

// Each key is written three times, in random order.
void CheckLargeOverwrites(std::uint64_t keys, double rewritten_max) {
  Store store;
  std::vector<std::uint64_t> order;
  for (std::uint64_t i = 0; i < 3 * keys; ++i) {
    order.push_back(i % keys);
    std::swap(order.back(), order[store.random().Below(order.size())]);
  }
  for (const std::uint64_t number : order) {
    store.Put(KeyOf("", number), kLarge);
  }
  store.Rest();
  const double rewritten =
      Ratio(store.database().GetStatistics().compaction_bytes_written, 3 * keys * kLarge);
  const double space = store.SpaceAmplification();
  std::printf("compactions write %.3f of the load, and leave %.3f of the live data\n", rewritten,
              space);
  EXPECT_LE(rewritten, rewritten_max);
  EXPECT_LE(space, 1.3);
}

TEST(Cost, LargeValuesAreCollectedLazily) { CheckLargeOverwrites(200, 0.25); }

// The 4 GB of the benchmark, and ten times as much. That is enough blob files to have each value
// relocated once (separated_values.h).
TEST(LongCost, LargeValuesAreCollectedLazily) {
  CheckLargeOverwrites(700, 0.25);
  CheckLargeOverwrites(7'000, 1.25);
}

TEST(Cost, ReclaimingTakesABoundedShareUnderLoad) {
  Store store;
  store.Fill("old", 8'000, 1'000);
  store.Prepare();
  const std::uint64_t before = store.meter().space();
  store.Fill("new0", 200, 1'000);
  for (std::uint64_t first = 0; first < 8'000; first += 100) {
    store.database().DeleteRange(KeyOf("old", first), KeyOf("old", first + 65)).value();
  }
  store.database().Flush().value();
  store.meter().Reset();
  store.Fill("new1", 130, 1'000);  // Two ticks.
  EXPECT_LT(store.meter().written(), kMebi + kMebi / 4);
  store.Fill("new2", 1'000, 1'000);
  EXPECT_LT(store.meter().space(), before * 2 / 3);
}

// Returns the mean write amplification after each tenth of the load's second half, because a single
// figure depends on where in a cycle of compactions the load ends.
double WrittenByLoad(std::uint64_t puts, const std::function<std::uint64_t(Random&)>& next_key) {
  Store store;
  double sum = 0;
  for (std::uint64_t done = 1; done <= puts; ++done) {
    store.Put(KeyOf("", next_key(store.random())), 400);
    sum += done > puts / 2 && done % (puts / 20) == 0 ? store.WriteAmplification() : 0;
  }
  std::printf("write amplification %.3f\n", sum / 10);
  return sum / 10;
}

TEST(Cost, ASequentialFillIsWrittenOnce) {
  Store store;
  store.Fill("", 15'000, 400);
  store.Rest();
  EXPECT_LE(store.meter().written(), store.meter().space() + 16 * kKibi);
}

// The bounds are what release 0.2.0 writes, plus a percent for the samples of such small tables.
TEST(LongCost, ARandomFillWritesNoMoreThanBefore) {
  const auto any = [](Random& random) { return random.Below(100'000'000); };
  EXPECT_LE(WrittenByLoad(60'000, any), 1.01 * 4.284);
  EXPECT_LE(WrittenByLoad(250'000, any), 1.01 * 7.546);
}

TEST(LongCost, OverwritesWriteNoMoreThanBefore) {
  EXPECT_LE(WrittenByLoad(60'000, [](Random& random) { return random.Below(5'000); }), 1.01 * 1.8);
  EXPECT_LE(WrittenByLoad(120'000, [](Random& random) { return random.Below(40'000); }),
            1.01 * 4.157);
}

// Random phases of puts, deletes, range deletes, TTLs and snapshots, each on a random part of the
// keys. The operations depend only on the seed.
class Mix {
 public:
  Mix(Store& store, std::uint64_t seed, std::uint64_t keys)
      : store_(store), random_(seed), keys_(keys) {}

  void Run(int phases) {
    for (; phases > 0; --phases) {
      RunPhase();
      if (random_.OneIn(3)) {
        store_.database().Flush().value();
      }
      if (random_.OneIn(4)) {
        store_.Rest(true, milliseconds(500));
      }
      if (random_.OneIn(4)) {
        snapshots_.push_back(store_.database().TakeSnapshot());
      } else if (random_.OneIn(3) && !snapshots_.empty()) {
        snapshots_.erase(snapshots_.begin());
      }
    }
    snapshots_.clear();
  }

 private:
  void RunPhase() {
    const std::uint64_t first = random_.Below(keys_);
    const std::uint64_t span = 1 + random_.Below(keys_ - first);
    const std::size_t bytes = std::array<std::size_t, 4>{0, kSmall, 900, kLarge}[random_.Below(4)];
    const std::uint64_t kind = random_.Below(6);
    const std::uint64_t count =
        kind == 0 ? 1 + random_.Below(10) : random_.Below(keys_ * 200 / (bytes + 400));
    for (std::uint64_t i = 0; i < count; ++i) {
      const std::uint64_t number = first + random_.Below(span);
      WriteBatch batch;
      if (kind == 0) {
        batch.DeleteRange(KeyOf("", number), KeyOf("", number + span / 10));
      } else if (kind == 1) {
        batch.Delete(KeyOf("", number));
      } else if (kind == 2) {
        batch.Put(
            KeyOf("", number), store_.Value(bytes),
            std::chrono::system_clock::time_point(store_.engine().engine().UnixNow() + seconds(2)));
      } else {
        batch.Put(KeyOf("", number), store_.Value(bytes));
      }
      store_.database().Write(batch).value();
      store_.NoteWritten(batch.encoded().size() + 64);
    }
  }

  Store& store_;
  Random random_;
  const std::uint64_t keys_;
  std::vector<Snapshot> snapshots_;
};

void CheckSpaceOfMix(std::uint64_t seed, std::uint64_t keys) {
  SCOPED_TRACE("seed " + std::to_string(seed));
  const bool trickle = seed % 2 == 0;
  Store store(ScaledOptions(), seed);
  store.Fill("", keys, 500);
  Mix(store, seed, keys).Run(16);
  if (seed % 3 == 0) {
    store.Reopen();
  }
  store.Rest(trickle, seconds(5));
  store.meter().Reset();
  store.Rest(trickle);
  EXPECT_EQ(store.meter().written(), 0u);
  EXPECT_EQ(store.meter().read(), 0u);
  EXPECT_LE(store.SpaceAmplification(), 1.3);
}

// Cold rows lie between the keys that the operations use.
void CheckGrowthOfMix(std::uint64_t seed, std::uint64_t keys) {
  SCOPED_TRACE("seed " + std::to_string(seed));
  ExpectGrowsSlowly([seed, keys](std::uint64_t scale) {
    Store store(ScaledOptions(), seed);
    for (std::uint64_t row = 0; row < keys * scale; ++row) {
      store.Put(KeyOf("", row / scale) + std::string(row % scale, '+'), 500);
    }
    store.Prepare();
    Mix(store, seed, keys).Run(16);
    store.Rest(false, seconds(5));
    return Traffic{store.meter().written(), store.meter().read()};
  });
}

TEST(Cost, SpaceReturnsAfterGeneratedMixes) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CheckSpaceOfMix(seed, 1'500);
  }
}

TEST(Cost, AGeneratedMixCostsLittleMoreOnTenTimesTheData) { CheckGrowthOfMix(1, 1'000); }

TEST(LongCost, SpaceReturnsAfterGeneratedMixes) {
  for (std::uint64_t seed = 5; seed <= 60; ++seed) {
    CheckSpaceOfMix(seed, seed % 10 == 0 ? 30'000 : 3'000);
  }
}

TEST(LongCost, GeneratedMixesCostLittleMoreOnTenTimesTheData) {
  for (std::uint64_t seed = 2; seed <= 10; ++seed) {
    CheckGrowthOfMix(seed, 4'000);
  }
}

}  // namespace
}  // namespace firn::cost_test
