// SPDX-License-Identifier: Apache-2.0
#include "server/usage/space_usage.h"

#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <thread>

#include "engine/engine_testing.h"
#include "env/thread_scheduler.h"
#include "etcd/rows.h"
#include "replica/dense_tables_testing.h"
#include "server/usage/file_sizes.h"

namespace firn::server::space_usage_test {
namespace {

// Makes a store of megabytes take the paths of one of gigabytes, and of terabytes.
constexpr SamplingBudget kStoredSamples{.opened_tables = 0};
constexpr SamplingBudget kFewTables{.opened_tables = 0, .stored_samples = 24};
constexpr SamplingBudget kFewBlocks{.opened_tables = 1000, .blocks = 200};

std::string Digits(int number) { return std::to_string(100'000'000 + number).substr(1); }

class SpaceUsage : public testing::Test {
 protected:
  void SetUp() override {
    options_.memtable_bytes = 256 << 10;
    options_.table_bytes = 256 << 10;
    options_.block_bytes = 2 << 10;
    options_.level0_tables_max = 2;
    options_.level0_bytes_max = 512 << 10;
    options_.level_ratio = 3;
    options_.wal_append = WalAppend::kWrite;
    Reopen();
  }

  void Reopen() {
    if (test_.is_open()) {
      test_.Close().value();
    }
    test_.Open(options_).value();
  }

  // Incompressible.
  std::string Noise(std::size_t bytes) {
    std::string value;
    while (value.size() < bytes) {
      PutLittle(value, random_.Next());
    }
    return value.substr(0, bytes);
  }

  void Fill(const std::string& prefix, int count, std::size_t value_bytes) {
    for (int i = 0; i < count; ++i) {
      test_.Put(prefix + Digits(i), Noise(value_bytes)).value();
    }
  }

  // Writes tables directly. The keys must ascend.
  void Load(int count, const std::function<std::string(int)>& key, std::size_t value_bytes) {
    Database database = test_.Handle();
    BulkLoad load = database.BeginBulkLoad().value();
    for (int i = 0; i < count; ++i) {
      load.Put(key(i), Noise(value_bytes)).value();
    }
    load.Finish().value();
  }

  void Flush() {
    test_.engine().Flush().value();
    test_.scheduler().RunUntilIdle();
  }

  double BytesOnDisk() {
    std::uint64_t bytes = 0;
    test_.engine().CurrentViewReference()->version->ForEachFile(
        [&bytes](int, const TableMeta& file) { bytes += file.bytes(); });
    return static_cast<double>(bytes);
  }

  std::vector<AreaSpace> Measure(const SpaceQuery& query = {}) {
    return MeasureSpace(test_.engine(), query).value();
  }

  struct Figures {
    double bytes = 0;
    double old_bytes = 0;
    double keys = 0;
  };
  static Figures Of(const Space& space) {
    return {static_cast<double>(space.bytes), static_cast<double>(space.old_bytes),
            static_cast<double>(space.keys)};
  }
  static Figures Of(const AreaSpace& area, std::string_view prefix) {
    const auto found = std::ranges::find(area.prefixes, prefix, &PrefixSpace::prefix);
    EXPECT_NE(found, area.prefixes.end()) << prefix;
    return found == area.prefixes.end() ? Figures{} : Of(found->space);
  }

  Options options_;
  TestEngine test_;
  Random random_{7};
};

TEST_F(SpaceUsage, IsExactInAMemtable) {
  EXPECT_TRUE(Measure().empty());
  Fill("a/", 100, 90);
  Fill("b/", 50, 90);
  Fill("b/", 10, 90);
  test_.Delete("b/" + Digits(49)).value();
  const AreaSpace keys = Measure().at(0);
  EXPECT_EQ(Of(keys, "a/").bytes, 10'000);
  EXPECT_EQ(Of(keys, "a/").keys, 100);
  EXPECT_EQ(Of(keys, "b/").bytes, 6'010);
  EXPECT_EQ(Of(keys, "b/").old_bytes, 1'110);
  EXPECT_EQ(Of(keys, "b/").keys, 49);
  EXPECT_EQ(keys.other.bytes, 0U);
}

TEST_F(SpaceUsage, HiddenNamesDoNotChangeWhatIsListed) {
  Fill("ann", 50, 90);
  Fill("merger", 1'000, 90);
  for (const char* separator : {"g", "z"}) {
    const AreaSpace keys =
        Measure(
            {.separators = separator,
             .may_read = [](auto, std::string_view prefix) { return prefix.starts_with("ann"); }})
            .at(0);
    EXPECT_EQ(Of(keys, "ann000000").keys, 50);
    EXPECT_EQ(keys.other.keys, 1'000U);
  }
}

// The true size of a prefix is what a store with only its keys takes.
TEST_F(SpaceUsage, MatchesTheTrueSizesInSeveralLevels) {
  struct Kind {
    std::string prefix;
    int every;
    std::size_t value_bytes;
    bool is_compressible;
    double bytes = 0;
  };
  Kind kinds[] = {{"blob/", 600, 60'000, false},
                  {"small/", 1, 20, false},
                  {"text/", 3, 900, true},
                  {"wide/", 3, 400, false}};
  constexpr int kCount = 18'000;
  const auto fill = [&](std::span<const Kind> some) {
    for (int turn = 0; turn < kCount; ++turn) {
      const int i = turn * 7'919 % kCount;
      for (const Kind& kind : some) {
        if (i % kind.every == 0) {
          std::string value = Noise(kind.value_bytes / (kind.is_compressible ? 10 : 1));
          value.resize(kind.value_bytes);
          test_.Put(kind.prefix + Digits(i), value).value();
        }
      }
    }
    Flush();
  };
  for (Kind& kind : kinds) {
    fill({&kind, 1});
    kind.bytes = BytesOnDisk();
    test_ = TestEngine();
    Reopen();
  }
  fill(kinds);
  const auto version = test_.engine().CurrentViewReference()->version;
  ASSERT_GE(version->deepest_level(), 2);
  ASSERT_FALSE(version->blob_files().empty());
  // A stored sample assumes that all entries of its table compress alike.
  const std::pair<SamplingBudget, double> errors[] = {
      {{.opened_tables = 1000, .blocks = 9999}, .01}, {kFewBlocks, .03}, {kStoredSamples, .06}};
  for (const auto& [budget, error] : errors) {
    SCOPED_TRACE(error);
    const AreaSpace keys = Measure({.budget = budget}).at(0);
    EXPECT_NEAR(Of(keys.total).bytes, BytesOnDisk(), BytesOnDisk() * 0.02);
    EXPECT_EQ(keys.total.old_bytes, 0U);
    for (const Kind& kind : kinds) {
      const int count = kCount / kind.every;
      EXPECT_NEAR(Of(keys, kind.prefix).bytes, kind.bytes, BytesOnDisk() * error) << kind.prefix;
      EXPECT_NEAR(Of(keys, kind.prefix).keys, count, count * error * 6) << kind.prefix;
    }
  }
}

// Of the medium values, the table keeps the similar ones and leaves the others in a blob file.
TEST_F(SpaceUsage, TellsMediumValuesInADenseTableFromSeparatedOnes) {
  options_ = {.memory_budget_bytes = 128 << 20, .memtable_bytes = 32 << 20};
  Reopen();
  Fill("noise/", 200, 8'000);
  for (int i = 0; i < 600; ++i) {
    test_
        .Put("similar/" + Digits(i), SimilarValue(static_cast<std::uint64_t>(i), 8'000, kManyWords))
        .value();
  }
  Flush();
  test_.engine().CompactRange({}).value();
  Flush();
  const FileSizes files = SizesOfAllFiles(test_.engine());
  ASSERT_GT(CountDenseFiles(test_.engine()).with_phrases, 0);
  ASSERT_FALSE(test_.engine().BlobFiles().empty());
  EXPECT_NEAR(static_cast<double>(files.uncompressed_bytes), 800 * 8'000, 100'000);
  EXPECT_EQ(static_cast<double>(files.stored_bytes), BytesOnDisk());
  EXPECT_GT(files.saved_bytes, 1'000'000U);
  constexpr double kNoiseBytes = 200 * 8'000;
  for (const SamplingBudget& budget : {SamplingBudget{}, SamplingBudget{.blocks = 32}}) {
    SCOPED_TRACE(budget.blocks);
    const AreaSpace keys = Measure({.budget = budget}).at(0);
    EXPECT_NEAR(Of(keys, "noise/").bytes, kNoiseBytes, BytesOnDisk() * 0.05);
    EXPECT_NEAR(Of(keys, "similar/").bytes, BytesOnDisk() - kNoiseBytes, BytesOnDisk() * 0.05);
    EXPECT_NEAR(Of(keys, "noise/").keys, 200, 20);
    EXPECT_NEAR(Of(keys, "similar/").keys, 600, 60);
  }
}

TEST_F(SpaceUsage, TellsMediumValuesInADenseTableFromLargeOnes) {
  options_ = {.memory_budget_bytes = 128 << 20, .memtable_bytes = 32 << 20};
  Reopen();
  Fill("large/", 40, 40'000);
  for (int i = 0; i < 600; ++i) {
    test_
        .Put("similar/" + Digits(i), SimilarValue(static_cast<std::uint64_t>(i), 8'000, kManyWords))
        .value();
  }
  Flush();
  test_.engine().CompactRange({}).value();
  Flush();
  ASSERT_GT(CountDenseFiles(test_.engine()).with_phrases, 0);
  constexpr double kLargeBytes = 40 * 40'000;
  for (const SamplingBudget& budget :
       {SamplingBudget{}, SamplingBudget{.blocks = 32}, kStoredSamples}) {
    SCOPED_TRACE(budget.blocks + budget.opened_tables);
    const AreaSpace keys = Measure({.budget = budget}).at(0);
    EXPECT_NEAR(Of(keys, "large/").bytes, kLargeBytes, BytesOnDisk() * 0.05);
    EXPECT_NEAR(Of(keys, "similar/").bytes, BytesOnDisk() - kLargeBytes, BytesOnDisk() * 0.05);
    EXPECT_NEAR(Of(keys, "similar/").keys, 600, 60);
  }
}

TEST_F(SpaceUsage, ResolvesAPrefixThatIsFarSmallerThanItsTable) {
  Fill("a/", 3'000, 500);
  Fill("b/x/", 3, 10);
  Fill("b/y/", 2, 10);
  Fill("c/", 3'000, 500);
  Flush();
  const AreaSpace keys = Measure({.prefix = "b/", .budget = kStoredSamples}).at(0);
  EXPECT_EQ(keys.total.keys, 5U);
  EXPECT_EQ(Of(keys, "b/x/").keys, 3);
  EXPECT_TRUE(Measure({.prefix = "b/z"}).empty());
}

TEST_F(SpaceUsage, FindsAHeavyPrefixAfterAMillionLightOnes) {
  options_.table_bytes = 1 << 20;
  Reopen();
  Load(1'000'000, [](int i) { return "t/" + Digits(i) + "/"; }, 4);
  const double light = BytesOnDisk();
  Load(1'000, [](int i) { return "t/99999999/" + Digits(i); }, 500);
  const double heavy = BytesOnDisk() - light;
  ASSERT_LT(heavy, light / 10);
  for (const SamplingBudget& budget : {SamplingBudget{}, kStoredSamples}) {
    const AreaSpace keys = Measure({.budget = budget}).at(0);
    ASSERT_EQ(keys.prefixes.size(), 2U);
    EXPECT_NEAR(Of(keys, "t/").keys, 1'001'000, 20'000);
    EXPECT_NEAR(Of(keys, "t/99999999/").bytes, heavy, heavy * 0.05);
  }
}

TEST_F(SpaceUsage, ReadsNoMoreAtTenTimesTheSize) {
  options_.table_bytes = 32 << 10;
  options_.block_bytes = 1 << 10;
  const auto read_at = [this](int count) {
    test_ = TestEngine();
    Reopen();
    Load(count, [count](int i) { return (i < count / 4 ? "a/" : "b/") + Digits(i) + "/"; }, 300);
    Reopen();
    test_.scheduler().RunUntilIdle();
    const std::uint64_t before = test_.files().bytes_read();
    const AreaSpace keys = Measure({.budget = kFewTables}).at(0);
    EXPECT_NEAR(Of(keys, "b/").bytes, BytesOnDisk() * 0.75, BytesOnDisk() * 0.06);
    const std::uint64_t whole = test_.files().bytes_read() - before;
    Measure({.prefix = "b/", .budget = {.opened_tables = 0, .blocks = 32, .stored_samples = 24}});
    return std::pair(whole, test_.files().bytes_read() - before - whole);
  };
  const auto small = read_at(3'000);
  const auto large = read_at(30'000);
  EXPECT_LT(large.first, small.first * 3 / 2);
  EXPECT_LT(large.second, small.second * 3 / 2);
  EXPECT_LT(static_cast<double>(large.first), BytesOnDisk() / 10);
}

TEST_F(SpaceUsage, CountsOverwrittenDeletedAndExpiredDataAsOld) {
  options_.memtable_bytes = 8 << 20;
  options_.level0_bytes_max = 64 << 20;
  options_.level0_tables_max = 20;
  Reopen();
  constexpr int kCount = 2'000;
  Database database = test_.Handle();
  for (const char* prefix : {"deleted/", "dropped/", "kept/", "twice/"}) {
    Fill(prefix, kCount, 200);
  }
  for (int i = 0; i < kCount; ++i) {
    database.Put("expired/" + Digits(i), Noise(200), {.expire_after = std::chrono::seconds(1)})
        .value();
  }
  const Snapshot prevents_reclaiming = test_.engine().TakeSnapshot();
  test_.engine().Flush().value();
  Fill("twice/", kCount, 200);
  for (int i = 0; i < kCount; ++i) {
    test_.Delete("deleted/" + Digits(i)).value();
  }
  database.DeleteRange("dropped/", "dropped0").value();
  test_.clock().Advance(std::chrono::seconds(2));
  const auto check = [this](const SamplingBudget& budget, double error) {
    const AreaSpace keys = Measure({.budget = budget}).at(0);
    const std::pair<const char*, double> old_shares[] = {
        {"deleted/", 1}, {"dropped/", 1}, {"expired/", 1}, {"kept/", 0}, {"twice/", 0.5}};
    for (const auto& [prefix, share] : old_shares) {
      const Figures figures = Of(keys, prefix);
      EXPECT_NEAR(figures.old_bytes / figures.bytes, share, error) << prefix;
      EXPECT_NEAR(figures.keys, share == 1 ? 0 : kCount, kCount * error * 2) << prefix;
    }
  };
  check({}, 0.05);
  test_.engine().Flush().value();
  check({}, 0.05);
  check({.lookup_bytes = 2 << 20}, 0.1);
  check(kStoredSamples, 0.1);
}

TEST_F(SpaceUsage, DividesBinaryKeysAndKeysTooLongForAStoredSample) {
  const std::string first("\0\0\0\1", 4);
  const std::string second("\0\0\0\2", 4);
  for (int i = 0; i < 600; ++i) {
    test_.Put((i % 3 == 0 ? first : second) + Noise(3'000), "").value();
  }
  Flush();
  for (const SamplingBudget& budget : {SamplingBudget{}, kStoredSamples}) {
    const AreaSpace keys = Measure({.budget = budget}).at(0);
    EXPECT_NEAR(Of(keys, first).keys, 200, 20);
    EXPECT_NEAR(Of(keys, second).bytes, BytesOnDisk() * 2 / 3, BytesOnDisk() * 0.05);
  }
}

TEST_F(SpaceUsage, ShowsKeyspacesByName) {
  Database database = test_.Handle();
  Fill("own/", 10, 100);
  for (const auto& [name, count] : {std::pair("large", 300), {"small", 100}, {"gone", 50}}) {
    Database keyspace = database.Keyspace(name).value();
    for (int i = 0; i < count; ++i) {
      keyspace.Put("k:" + Digits(i), Noise(100)).value();
    }
  }
  database.DropKeyspace("gone").value();
  const std::vector<AreaSpace> areas = Measure();
  ASSERT_EQ(areas.size(), 4U);
  EXPECT_EQ(areas[0].keyspace, "large");
  EXPECT_EQ(Of(areas[0], "k:").keys, 300);
  EXPECT_EQ(areas[1].keyspace, "small");
  EXPECT_EQ(Of(areas[2], "own/").keys, 10);
  EXPECT_EQ(areas[3].area, Area::kOther);
  EXPECT_GT(areas[3].total.old_bytes, 5'000U);
  EXPECT_EQ(areas[3].total.keys, 0U);
  EXPECT_GT(Measure({.limit = 1}).back().total.bytes, 15'000U);
  EXPECT_EQ(Measure({.keyspace = "small", .prefix = "k:0000001"}).at(0).total.keys, 10U);
  EXPECT_EQ(Measure({.only_keys = true}).size(), 1U);
  EXPECT_TRUE(Measure({.prefix = "\xff"}).empty());
  EXPECT_EQ(MeasureSpace(test_.engine(), {.keyspace = "gone"}).error().code, ErrorCode::kNotFound);
  EXPECT_EQ(database.Keyspaces().value().size(), 2U);
}

TEST_F(SpaceUsage, CountsKeysUnderTheMarkAsOrdinaryOnANodeWithoutKeyspaces) {
  test_.Handle().Keyspace("name").value().Put("key", "value").value();
  const std::vector<AreaSpace> areas = Measure({.is_node = true});
  ASSERT_EQ(areas.size(), 1U);
  EXPECT_EQ(areas[0].area, Area::kKeys);
}

TEST_F(SpaceUsage, JudgesExpiryByTheGivenTime) {
  constexpr std::chrono::seconds kLifetime{10};
  test_.Handle().Put("key", "value", {.expire_after = kLifetime}).value();
  EXPECT_EQ(Measure().at(0).total.keys, 1U);
  EXPECT_EQ(Measure({.now = test_.engine().UnixNow() + kLifetime}).at(0).total.keys, 0U);
}

TEST_F(SpaceUsage, JoinsEtcdsRowsAndNeverNamesReservedOnes) {
  test_.engine().for_replica().SetRetention({.prefix = std::string(etcd::kRowPrefix),
                                             .since = {1},
                                             .forgotten_from = "",
                                             .forgotten_to = ""});
  std::uint64_t revision = 0;
  const auto put = [&](const std::string& key, std::size_t value_bytes) {
    test_.Put(etcd::KeyRowName(key), Noise(8)).value();
    test_.Put(etcd::ValueRowName(key), Noise(value_bytes)).value();
    test_.Put(etcd::HistoryRowName(++revision), key).value();
  };
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 200; ++i) {
      put("/registry/pods/" + Digits(i), 2'000);
      put("/registry/events/" + Digits(round * 200 + i), 600);
    }
  }
  Fill("firn/", 100, 100);
  Fill("\xff\xff\xff\xffs/", 100, 100);
  Flush();
  const std::vector<AreaSpace> areas = Measure({.is_node = true});
  ASSERT_EQ(areas.size(), 3U);
  EXPECT_EQ(areas[0].area, Area::kEtcd);
  const Figures pods = Of(areas[0], "/registry/pods/");
  EXPECT_NEAR(pods.bytes, 800 * 2'030, 80'000);
  EXPECT_NEAR(pods.old_bytes / pods.bytes, 0.75, 0.05);
  EXPECT_NEAR(pods.keys, 200, 5);
  EXPECT_NEAR(Of(areas[0], "/registry/events/").keys, 800, 5);
  EXPECT_EQ(Of(areas[0], "/registry/events/").old_bytes, 0);
  EXPECT_EQ(areas[1].total.keys, 100U);
  EXPECT_TRUE(areas[2].area == Area::kOther && areas[2].prefixes.empty());
  EXPECT_NEAR(Of(Measure({.is_node = true, .prefix = "/registry/pods/"}).at(0).total).bytes,
              pods.bytes, pods.bytes * 0.03);
  EXPECT_EQ(Measure({.is_node = true, .only_etcd = true}).size(), 1U);
  EXPECT_EQ(Measure({.is_node = true, .only_keys = true}).size(), 1U);
  for (const char* prefix : {"\xff", "\xff\xff\xff\xff", "\xff\xff\xff\xffs"}) {
    EXPECT_TRUE(Measure({.is_node = true, .prefix = prefix}).empty());
  }
}

TEST_F(SpaceUsage, ReportsEachFailedReadOrSurvivesIt) {
  Fill("a/", 1'500, 300);
  Fill("a/", 500, 300);
  Flush();
  for (const SamplingBudget& budget : {SamplingBudget{.blocks = 16}, kStoredSamples}) {
    int failures = 0;
    for (std::uint64_t nth = 1; nth < 30; ++nth) {
      test_.files().Plant({.kind = OperationKind::kRead, .nth = nth});
      const Result<std::vector<AreaSpace>> areas = MeasureSpace(test_.engine(), {.budget = budget});
      test_.files().ClearFaults();
      failures += areas ? 0 : 1;
      EXPECT_TRUE(areas ? areas->at(0).total.bytes > 400'000
                        : areas.error().code == ErrorCode::kIo);
    }
    EXPECT_GT(failures, 0);
  }
}

TEST_F(SpaceUsage, CountsAnEntryOnceWhileACompactionHasCopiedIt) {
  options_ = SmallOptions();
  Reopen();
  constexpr int kCount = 2'000;
  const auto put = [this](int i) { test_.Put(Digits(i * 7 % kCount), Noise(30)).value(); };
  for (int i = 0; i < kCount; ++i) {
    put(i);
  }
  int measurements = 0;
  test_.files().SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kCreate && operation.path.contains(".sst")) {
      EXPECT_NEAR(Of(Measure().at(0).total).keys, kCount, 50);
      ++measurements;
    }
  });
  for (int i = 0; i < kCount / 2; ++i) {
    put(i);
  }
  Flush();
  test_.files().SetHook({});
  EXPECT_GT(measurements, 5);
}

TEST(ConcurrentSpaceUsage, MeasuresWhileAnotherThreadWritesAndCompacts) {
  const std::shared_ptr<Engine> engine =
      Engine::Open(
          {.files = std::make_shared<MemoryFileSystem>(), .scheduler = MakeThreadScheduler(2)},
          kTestDirectory, SmallOptions())
          .value();
  std::atomic<bool> is_done{false};
  std::jthread writer([&] {
    for (int i = 0; i < 8'000; ++i) {
      const std::string key = "k/" + Digits(i * 7 % 1'000);
      CommitRequest request;
      request.key = key;
      request.value = "a value of some length";
      EXPECT_TRUE(engine->Write(request, {}).has_value());
    }
    is_done = true;
  });
  while (!is_done) {
    for (const AreaSpace& area : MeasureSpace(*engine, {}).value()) {
      EXPECT_LE(area.total.old_bytes, area.total.bytes);
    }
  }
  EXPECT_NEAR(static_cast<double>(MeasureSpace(*engine, {}).value().at(0).total.keys), 1'000, 200);
  engine->Close().value();
}

}  // namespace
}  // namespace firn::server::space_usage_test
