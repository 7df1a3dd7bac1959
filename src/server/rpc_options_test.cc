// SPDX-License-Identifier: Apache-2.0
#include "server/rpc_options.h"

#include <gtest/gtest.h>

namespace firn::server::rpc_options_test {
namespace {

TEST(EventLoops, FollowTheCpusWithinTheDescriptorBudget) {
  EXPECT_EQ(EventLoopsFor(1, 65'536), 1U);
  EXPECT_EQ(EventLoopsFor(16, 65'536), 12U);
  EXPECT_EQ(EventLoopsFor(256, 65'536), 32U);
  EXPECT_EQ(EventLoopsFor(16, 1'024), 8U);
  EXPECT_EQ(EventLoopsFor(16, 64), 1U);
}

}  // namespace
}  // namespace firn::server::rpc_options_test
