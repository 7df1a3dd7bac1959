// SPDX-License-Identifier: Apache-2.0
#include "server/status/limit_log.h"

#include <gtest/gtest.h>

namespace firn::server::limit_log_test {
namespace {

using namespace std::chrono_literals;
using Lines = std::vector<std::string>;

TEST(LimitLog, RateLimitsEachLimitSeparatelyAndOmitsNoCount) {
  LimitLog log;
  EXPECT_EQ(log.TakeDueLines({{"a", "wait", 2}, {"b", "retry", 0}}, 0s),
            Lines{"limit reached limit=a times=2 advice=wait"});
  const std::vector<LimitCount> later = {{"a", "wait", 7}, {"b", "retry", 1}};
  EXPECT_EQ(log.TakeDueLines(later, 9s), Lines{"limit reached limit=b times=1 advice=retry"});
  EXPECT_EQ(log.TakeDueLines(later, 10s), Lines{"limit reached limit=a times=5 advice=wait"});
  EXPECT_EQ(log.TakeDueLines(later, 60s), Lines{});
}

}  // namespace
}  // namespace firn::server::limit_log_test
