// SPDX-License-Identifier: Apache-2.0
#include "server/access/access_log.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace firn::server::access_log_test {
namespace {

class AccessLogTest : public testing::Test {
 protected:
  ManualClock clock_;
  std::vector<std::string> lines_;
  AccessLog log_{clock_,
                 [this](net::LogLevel, const std::string& line) { lines_.push_back(line); }};
};

TEST_F(AccessLogTest, LogsUserAddressMethodAndReason) {
  log_.NoteRefusal("etcdserverpb.KV/Range", "ann", "10.0.0.7", refusal_reason::kPermissionDenied);
  log_.NoteRefusal("firn.v1.KVService/Get", "", "10.0.0.8", refusal_reason::kNoIdentity);
  log_.NoteLogin("ann", "10.0.0.7", false);
  log_.NoteLogin("ann", "10.0.0.7", true);
  log_.NoteChange("etcdserverpb.Auth/UserGrantRole", "root", "10.0.0.1", "ann: readers");
  EXPECT_EQ(lines_,
            (std::vector<std::string>{
                ("access refused user=ann address=10.0.0.7 method=etcdserverpb.KV/Range "
                 "reason=permission_denied"),
                ("access refused user=\"\" address=10.0.0.8 method=firn.v1.KVService/Get "
                 "reason=no_identity"),
                "login failed user=ann address=10.0.0.7", "login user=ann address=10.0.0.7",
                ("users changed user=root address=10.0.0.1 method=etcdserverpb.Auth/UserGrantRole "
                 "what=\"ann: readers\"")}));
}

TEST_F(AccessLogTest, EscapesAndTruncatesClientInput) {
  log_.NoteLogin("eve\n2026-01-01 login user=root", "10.0.0.9", false);
  log_.NoteLogin(std::string(100'000, 'x'), "10.0.0.9", false);
  ASSERT_EQ(lines_.size(), 2U);
  EXPECT_EQ(lines_[0], "login failed user=\"eve\\x0a2026-01-01 login user=root\" address=10.0.0.9");
  EXPECT_EQ(lines_[1], "login failed user=" + std::string(64, 'x') + "... address=10.0.0.9");
}

TEST_F(AccessLogTest, RateLimitsEachKindOfLineSeparately) {
  for (int i = 0; i < 1'000; ++i) {
    log_.NoteRefusal("firn.v1.KVService/Get", "eve", "10.0.0.9", refusal_reason::kPermissionDenied);
  }
  EXPECT_EQ(lines_.size(), AccessLog::kLinesPerSecond);
  log_.NoteLogin("ann", "10.0.0.7", true);
  EXPECT_EQ(lines_.back(), "login user=ann address=10.0.0.7");
  log_.ReportOmitted();
  EXPECT_EQ(lines_.size(), AccessLog::kLinesPerSecond + 1);  // The window is still open.
  clock_.Advance(std::chrono::seconds(1));
  log_.ReportOmitted();
  EXPECT_EQ(lines_.back(), "access refused, lines suppressed count=980");
  log_.ReportOmitted();
  EXPECT_EQ(lines_.size(), AccessLog::kLinesPerSecond + 2);
  log_.NoteRefusal("firn.v1.KVService/Get", "eve", "10.0.0.9", refusal_reason::kPermissionDenied);
  EXPECT_EQ(lines_.size(), AccessLog::kLinesPerSecond + 3);
}

TEST_F(AccessLogTest, LogsEveryChangeInFull) {
  const std::string grant = std::string(100, 'x') + ": root";
  for (int i = 0; i < 1'000; ++i) {
    log_.NoteChange("etcdserverpb.Auth/UserGrantRole", "root", "10.0.0.1", grant);
  }
  ASSERT_EQ(lines_.size(), 1'000U);
  EXPECT_TRUE(lines_.back().ends_with(grant + '"')) << lines_.back();
}

TEST_F(AccessLogTest, CountersIncludeSuppressedLines) {
  for (int i = 0; i < 100; ++i) {
    log_.NoteRefusal("firn.v1.KVService/Get", "eve", "10.0.0.9", refusal_reason::kPermissionDenied);
    log_.NoteLogin("eve", "10.0.0.9", false);
  }
  log_.NoteLogin("ann", "10.0.0.7", true);
  log_.NoteRefusal("firn.v1.KVService/Get", "eve", "10.0.0.9", "another");
  const AccessCounters counters = log_.counters();
  EXPECT_EQ(counters.refusals,
            (std::map<std::string, std::uint64_t, std::less<>>{{"another", 1},
                                                               {"invalid_proof", 0},
                                                               {"invalid_token", 0},
                                                               {"no_identity", 0},
                                                               {"overloaded", 0},
                                                               {"permission_denied", 100},
                                                               {"too_many_failed_logins", 0}}));
  EXPECT_EQ(counters.logins_failed, 100U);
  EXPECT_EQ(counters.logins_succeeded, 1U);
}

}  // namespace
}  // namespace firn::server::access_log_test
