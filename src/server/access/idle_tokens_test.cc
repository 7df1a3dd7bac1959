// SPDX-License-Identifier: Apache-2.0
#include "server/access/idle_tokens.h"

#include <gtest/gtest.h>

#include <set>

namespace firn::server::idle_tokens_test {
namespace {

using std::chrono::seconds;

TEST(IdleTokens, ADeadlineIsNeverEarlyAndMovesTwelveTimesInALifetime) {
  std::set<seconds> deadlines;
  for (seconds now(1'000); now < seconds(1'300); ++now) {
    const seconds deadline = DeadlineAfter(now, seconds(300));
    EXPECT_GT(deadline, now + seconds(300));
    EXPECT_LE(deadline, now + seconds(325));
    deadlines.insert(deadline);
  }
  EXPECT_EQ(deadlines.size(), 12U);
}

TEST(IdleTokens, ExtremeLifetimesWork) {
  EXPECT_EQ(DeadlineAfter(seconds(1'000), std::chrono::milliseconds(1)), seconds(1'002));
  EXPECT_GT(DeadlineAfter(seconds(1'000), std::chrono::milliseconds::max()),
            std::chrono::years(100));
}

}  // namespace
}  // namespace firn::server::idle_tokens_test
