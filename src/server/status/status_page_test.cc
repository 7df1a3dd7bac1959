// SPDX-License-Identifier: Apache-2.0

#include "server/status/status_page.h"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "server/status/report_testing.h"

namespace firn::server::status_page_test {
namespace {

TEST(StatusPage, RendersNodeStateAsJson) {
  const auto status = nlohmann::json::parse(RenderStatus(ReportOfALeader()));
  EXPECT_EQ(status["cluster"], "0000000000c0ffee");
  EXPECT_EQ(status["role"], "leader");
  EXPECT_EQ(status["applied"], 69);
  EXPECT_EQ(status["is_ready"], true);
  EXPECT_EQ(status["members"][1]["client_address"], "db2:7101");
  EXPECT_EQ(status["members"][1]["is_learner"], true);
  EXPECT_EQ(status["levels"][0]["total_bytes"], 4096);
  EXPECT_EQ(status["delays"][1]["seconds"], 1.5);
  EXPECT_EQ(status["archive"]["lag_seconds"], 0.25);
  EXPECT_TRUE(status["failure"].is_null());

  NodeReport failed;
  failed.replica.failure = Error{ErrorCode::kCorruption, "a \"quoted\"\nreason"};
  EXPECT_EQ(nlohmann::json::parse(RenderStatus(failed))["failure"],
            "corruption: a \"quoted\"\nreason");
}

TEST(StatusPage, ReplacesInvalidUtf8) {
  NodeReport report;
  report.startup_status = "/data/\xff";
  EXPECT_EQ(nlohmann::json::parse(RenderStatus(report))["reason"], "/data/\uFFFD");
}

TEST(StatusPage, PositionsTablesByEntriesWithoutRevealingKeys) {
  NodeReport report = ReportOfALeader();
  report.levels[0].tables = {{.entries = 9'991, .min_key = "secret0", .max_key = "secret8"},
                             {.entries = 9, .min_key = "secret9", .max_key = "secret9"}};
  EXPECT_EQ(ChartsOf(report)["levels"][0]["spans"][0]["right"], 0.999);
  EXPECT_EQ(RenderStatus(report, true).find("secret"), std::string::npos);
}

TEST(StatusPage, GroupsTheTablesOfALargeLevel) {
  NodeReport report;
  report.levels = {{.level = 1, .sorted = true}};
  for (int i = 1000; i <= 2000; ++i) {
    report.levels[0].tables.push_back({"", 10, 1, std::to_string(i), std::to_string(i)});
  }
  const nlohmann::json spans = ChartsOf(report)["levels"][0]["spans"];
  EXPECT_EQ(spans.size(), 126U);
  EXPECT_EQ(spans.front()["bytes"], 80);
  EXPECT_EQ(spans.back()["right"], 1);
}

}  // namespace

}  // namespace firn::server::status_page_test
