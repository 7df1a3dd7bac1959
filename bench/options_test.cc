// SPDX-License-Identifier: Apache-2.0
#include "options.h"

#include <gtest/gtest.h>

#include "system.h"

namespace firn::bench::options_test {
namespace {

BenchOptions Parsed(const std::vector<std::string>& arguments) {
  return ParseBenchOptions(arguments).value();
}

TEST(BenchOptions, DefaultToAllEnginesAndFiveRepeats) {
  const BenchOptions options = Parsed({});
  EXPECT_EQ(options.engines.size(), EngineKinds().size());
  EXPECT_EQ(options.repeats, 5);
  ASSERT_EQ(options.sets.size(), 1U);
  EXPECT_EQ(options.sets[0], "5000000x16+100");
}

TEST(BenchOptions, ShortModeSetsOverridableDefaults) {
  const BenchOptions options = Parsed({"--short", "--repeats", "3"});
  EXPECT_EQ(options.repeats, 3);
  EXPECT_EQ(options.reads, 300'000U);
  EXPECT_EQ(options.sets[0], "1000000x16+100");
  for (const std::string& engine : options.engines) {
    EXPECT_NE(engine, "lmdb");
  }
}

TEST(BenchOptions, TakeSeveralSetsAndThreads) {
  const BenchOptions options =
      Parsed({"--set", "1000x16+100,2000x20+400", "--threads", "1,2", "--repeats", "2", "--engines",
              "firn", "--family", "classic,open"});
  const std::vector<Job> jobs = PlanJobs(options);
  EXPECT_EQ(jobs.size(), 2U * 2 * 2 * 2);
  EXPECT_EQ(jobs.front().repeat, 1);
  EXPECT_EQ(jobs.back().repeat, 2);
  EXPECT_EQ(jobs.back().format.key_bytes, 20U);
  EXPECT_EQ(jobs.back().threads, 2U);
}

TEST(BenchOptions, EnginesAlternateMoreOftenInSyncWorkloads) {
  struct Case {
    const char* family;
    const char* repeats;
    std::size_t turns;
  };
  for (const Case& one : {Case{"classic", "2", 2}, Case{"sync", "1", 5}, Case{"sync", "2", 10}}) {
    const BenchOptions options = Parsed({"--family", one.family, "--repeats", one.repeats});
    const std::vector<Job> jobs = PlanJobs(options);
    ASSERT_EQ(jobs.size(), one.turns * options.engines.size());
    for (std::size_t i = 0; i < jobs.size(); ++i) {
      EXPECT_EQ(jobs[i].engine->name, options.engines[i % options.engines.size()]);
    }
  }
}

TEST(BenchOptions, ZeroRepeatsOnlyReportsEarlierRuns) {
  const BenchOptions options = Parsed({"--repeats", "0", "--add", "a.json,b.json"});
  EXPECT_EQ(options.add.size(), 2U);
  EXPECT_TRUE(PlanJobs(options).empty());
}

TEST(BenchOptions, SetsLargerThanMemoryShrinkInProportion) {
  const BenchOptions whole = Parsed({"--larger-than-memory"});
  EXPECT_EQ(whole.sets[0], "24000000x20+400");
  EXPECT_EQ(whole.memory_limit_bytes, std::uint64_t{2} << 30);
  EXPECT_EQ(whole.engine.cache_bytes, std::size_t{512} << 20);
  const BenchOptions part = Parsed({"--larger-than-memory", "--entries", "2400000"});
  EXPECT_NEAR(static_cast<double>(part.memory_limit_bytes), 0.1 * (std::uint64_t{2} << 30), 1e6);
  EXPECT_LT(part.engine.memtable_bytes, whole.engine.memtable_bytes);
  EXPECT_EQ(part.families, std::vector<std::string>{"large"});
}

TEST(BenchOptions, GrowthRunsTheClassicRowsAtThreeSizes) {
  const BenchOptions options = Parsed({"--growth"});
  EXPECT_EQ(options.sets.size(), 3U);
  EXPECT_EQ(options.families, std::vector<std::string>{"classic"});
}

TEST(BenchOptions, DefaultOptionsFamiliesScaleTheirOwnSetsAndRunRocksDbBothWays) {
  EXPECT_FALSE(Contains(Parsed({}).families, "blobs"));
  const BenchOptions options = Parsed({"--default-options", "--scale", "0.1", "--repeats", "1",
                                       "--set", "100x16+100,200x16+100", "--threads", "2"});
  std::map<std::string, Strings> engines;
  for (const Job& job : PlanJobs(options)) {
    EXPECT_TRUE(job.options.default_options);
    EXPECT_EQ(job.options.compression == Compression::kZstd, job.family->name == "json-zstd");
    engines[Join({std::string(job.family->name), job.set, std::to_string(job.threads)})].push_back(
        job.EngineName());
  }
  const Strings expected = Contains(options.engines, "rocksdb")
                               ? Strings{"firn", "rocksdb", "rocksdb-blob"}
                               : Strings{"firn"};
  EXPECT_EQ(engines.size(), 12U);
  for (const char* section :
       {"blobs, 4065x32+32768, 2", "json-zstd, 40x16+1000000, 2", "flushes, 15625x32+224, 1"}) {
    EXPECT_EQ(engines[section], expected) << section;
  }
}

TEST(BenchOptions, WholeMachineFamiliesChooseTheirThreadsAndUseNoBlobFiles) {
  EXPECT_FALSE(Contains(Parsed({}).families, "steady"));
  std::map<std::string_view, std::vector<unsigned>> threads;
  for (const Job& job : PlanJobs(Parsed({"--whole-machine", "--repeats", "1", "--threads", "3"}))) {
    EXPECT_TRUE(job.options.tuning && !job.options.blob_files);
    if (job.EngineName() == "firn") {
      threads[job.family->name].push_back(job.threads);
    }
  }
  EXPECT_EQ(threads.size(), 7U);
  EXPECT_EQ(threads["writers"], (std::vector{1U, 2U, 4U, 16U}));
  EXPECT_EQ(threads["cores"], std::vector{1U});
}

TEST(BenchOptions, RejectInvalidArguments) {
  const std::vector<std::vector<std::string>> wrong = {{"--engines", "oracle"},
                                                       {"--family", "circus"},
                                                       {"--set", "5x"},
                                                       {"--set", "1000x4+10"},
                                                       {"--set", "0x16+100"},
                                                       {"--set", "1000x16+100junk"},
                                                       {"--set", ""},
                                                       {"--entries", "-1"},
                                                       {"--threads", "0"},
                                                       {"--repeats", "0"},
                                                       {"--minutes", "nan"},
                                                       {"--scale", "0"},
                                                       {"--scale", "nan"},
                                                       {"--cache-mib", "8"},
                                                       {"extra"},
                                                       {"--set", "99999999999999999999x16+100"}};
  for (const auto& arguments : wrong) {
    EXPECT_THROW(ParseBenchOptions(arguments), UsageError) << arguments.back();
  }
}

}  // namespace
}  // namespace firn::bench::options_test
