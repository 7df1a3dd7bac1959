// SPDX-License-Identifier: Apache-2.0
#include "server/access/idle_tokens.h"

#include <gtest/gtest.h>

namespace firn::server::idle_tokens_test {
namespace {

using std::chrono::seconds;

TEST(IdleTokens, ATokenExpiresAfterItsLastUseAndStaysExpired) {
  TokenDeadline deadline(seconds(300));
  for (const int now : {299, 598, 897}) {
    EXPECT_TRUE(deadline.Use(seconds(now), seconds(300))) << now;
  }
  EXPECT_FALSE(deadline.Use(seconds(1197), seconds(300)));
  EXPECT_FALSE(deadline.Use(seconds(1198), seconds(300)));
}

TEST(IdleTokens, AUseNeverShortensALifetime) {
  TokenDeadline deadline(seconds(300));
  EXPECT_TRUE(deadline.Use(seconds(10), seconds(0)));
  EXPECT_EQ(deadline.time(), seconds(300));
}

TEST(IdleTokens, ManyLoginsDoNotEvictATokenInUse) {
  IdleTokens tokens;
  ASSERT_TRUE(tokens.DeadlineOf("busy", seconds(300))->Use(seconds(200), seconds(300)));
  for (std::size_t i = 0; i < IdleTokens::kTokensMax + 2; ++i) {
    tokens.DeadlineOf(std::to_string(i), seconds(400));
  }
  EXPECT_EQ(tokens.DeadlineOf("busy", seconds(300))->time(), seconds(500));
}

}  // namespace
}  // namespace firn::server::idle_tokens_test
