// SPDX-License-Identifier: Apache-2.0

#include "server/status/metrics_page.h"

#include <gtest/gtest.h>

#include <fstream>

#include "env/testing/temporary_directory.h"
#include "server/status/report_testing.h"

namespace firn::server::metrics_page_test {
namespace {

bool Has(const std::string& text, const std::string& line) {
  return ("\n" + text).find("\n" + line + "\n") != std::string::npos;
}

TEST(MetricsPage, ReportsCountersAndGauges) {
  const std::string page = RenderMetrics(ReportOfALeader());
  for (const char* line :
       {"firn_ready 1", "firn_raft_leader 1", "firn_raft_term 3", "firn_raft_commit_index 70",
        "firn_raft_members{kind=\"learner\"} 1", "firn_raft_member_match_index{member=\"2\"} 62",
        "firn_engine_writes_total 12", "firn_archive_lag_seconds 0.25",
        "firn_engine_write_delay_seconds_total{cause=\"level0\"} 1.5",
        "firn_engine_level_bytes{level=\"0\"} 4096",
        "firn_peer_refused_handshakes_total{direction=\"incoming\",cause=\"other_cluster\"} 1",
        "firn_peer_refused_handshakes_total{direction=\"outgoing\",cause=\"unreachable\"} 0",
        "firn_peer_dropped_messages_total{cause=\"urgent_full\"} 1",
        "firn_logins_total{result=\"failed\"} 4", "firn_logins_total{result=\"succeeded\"} 6",
        "firn_access_refused_total{reason=\"invalid_token\"} 2",
        "firn_client_calls_total{method=\"firn.v1.KVService/Put\",status=\"OK\"} 5"}) {
    EXPECT_TRUE(Has(page, line)) << line << "\n" << page;
  }
}

TEST(MetricsPage, PassesPromtoolCheck) {
  if (std::system("promtool --version >/dev/null 2>&1") != 0) {
    GTEST_SKIP() << "promtool is in Debian's package prometheus";
  }
  const TemporaryDirectory directory;
  for (const bool is_full : {true, false}) {
    const std::string page = directory / "metrics";
    std::ofstream(page) << RenderMetrics(is_full ? ReportOfALeader() : NodeReport{});
    EXPECT_EQ(std::system(("promtool check metrics <" + page).c_str()), 0);
  }
}

}  // namespace

}  // namespace firn::server::metrics_page_test
