// SPDX-License-Identifier: Apache-2.0
#include "report.h"

#include <gtest/gtest.h>

namespace firn::bench::report_test {
namespace {

using enum Report::Format;

class ReportTest : public testing::Test {
 protected:
  static BenchOptions AllEngines() {
    BenchOptions options;
    options.engines = {"firn", "rocksdb", "leveldb", "lmdb"};
    return options;
  }
  void Add(const char* engine, const char* row, double micros, int threads = 1) {
    report_.AddRun({{"set", "9x16+1"},
                    {"threads", threads},
                    {"family", "classic"},
                    {"engine", engine},
                    {"row", row},
                    {"main_figure", "us_per_op"},
                    {"figures", {{"us_per_op", micros}}}});
  }
  nlohmann::json Row(std::size_t i) { return nlohmann::json::parse(report_.Json())["rows"].at(i); }

  Report report_{AllEngines()};
};

TEST_F(ReportTest, TakesTheMedianOfTheRepeats) {
  for (const double micros : {5.0, 1.0, 3.0, 100.0}) {
    Add("firn", "fillseq", micros);
  }
  EXPECT_EQ(Row(0)["engines"]["firn"].dump(), R"({"max":100.0,"median":4.0,"min":1.0})");
}

TEST_F(ReportTest, ComparesWithTheBetterOfRocksDbAndLevelDb) {
  Add("firn", "readrandom", 2);
  Add("lmdb", "readrandom", 1);
  EXPECT_FALSE(Row(0).contains("ratio"));
  Add("rocksdb", "readrandom", 8);
  EXPECT_EQ(Row(0)["ratio"], 4);
  Add("leveldb", "readrandom", 6);
  EXPECT_EQ(Row(0)["ratio"], 3);
  EXPECT_EQ(Row(0)["better_peer"], "leveldb");
}

TEST_F(ReportTest, RatioIsAboveOneIfFirnHasTheHigherThroughput) {
  for (const auto& [engine, rate] : {std::pair("firn", 60), {"rocksdb", 20}, {"leveldb", 10}}) {
    report_.AddRun({{"set", "9x16+1"},
                    {"threads", 1},
                    {"family", "ceiling"},
                    {"engine", engine},
                    {"row", "put settled"},
                    {"main_figure", "mb_per_second"},
                    {"figures", {{"mb_per_second", rate}}}});
  }
  EXPECT_EQ(Row(0)["ratio"], 3);
}

TEST_F(ReportTest, ChoosesTheBetterConfigurationOfRocksDbForEachRow) {
  for (const auto& [row, with_blobs] : {std::pair("put", 4), std::pair("scan", 8)}) {
    Add("firn", row, 2);
    Add("rocksdb", row, 6);
    Add("rocksdb-blob", row, with_blobs);
  }
  EXPECT_NE(
      report_.Tables(kMarkdown).find("| put | us/op | 2.00 | 6.00 | 4.00 | rocksdb-blob | 2.00 |\n"
                                     "| scan | us/op | 2.00 | 6.00 | 8.00 | rocksdb | 3.00 |\n"),
      std::string::npos);
  EXPECT_EQ(Row(1)["engines"]["rocksdb-blob"]["median"], 8);
}

TEST_F(ReportTest, KeepsRowsOfASectionTogether) {
  Add("firn", "a", 1);
  Add("firn", "a", 1, 2);
  Add("leveldb", "b", 1);  // Arrives late, but belongs to the first section.
  EXPECT_EQ(Row(1)["row"], "b");
  EXPECT_EQ(Row(2)["threads"], 2);
}

TEST_F(ReportTest, ShowsRatiosOfSeveralConfigurationsSideBySide) {
  Add("firn", "one", 1);
  Add("rocksdb", "one", 3);
  EXPECT_EQ(report_.Tables(kMarkdown).find("ratios"), std::string::npos);
  Add("firn", "two", 1, 2);
  Add("rocksdb", "two", 4, 2);
  EXPECT_NE(report_.Tables(kMarkdown).find("**classic, ratios**\n\n"
                                           "| row | 9x16+1, 1 thread | 9x16+1, 2 threads |\n"
                                           "|---|--:|--:|\n"
                                           "| one | 3.00 | - |\n"
                                           "| two | - | 4.00 |\n"),
            std::string::npos);
}

TEST_F(ReportTest, EveryFormatIncludesAllRowsAndFailures) {
  Add("firn", "one", 1);
  Add("leveldb", "two", 2);
  report_.AddFailure("rocksdb fell over");
  for (const std::string& text :
       {report_.Tables(kText), report_.Tables(kMarkdown), report_.Json(), report_.Tables(kBrief)}) {
    EXPECT_NE(text.find("one"), std::string::npos);
    EXPECT_NE(text.find("two"), std::string::npos);
    EXPECT_NE(text.find("fell over"), std::string::npos);
  }
}

}  // namespace
}  // namespace firn::bench::report_test
