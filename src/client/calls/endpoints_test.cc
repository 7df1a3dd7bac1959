// SPDX-License-Identifier: Apache-2.0
#include "client/calls/endpoints.h"

#include <gtest/gtest.h>

namespace firn::client::endpoints_test {
namespace {

TEST(Endpoints, SimultaneousFailuresAdvanceByOneNode) {
  Endpoints endpoints({"a", "b", "c"});
  endpoints.OnFailure("a");
  endpoints.OnFailure("a");
  EXPECT_EQ(endpoints.Next(), "b");
  endpoints.SetLeader("x");
  endpoints.OnFailure("b");  // A late failure from a node that is no longer the target.
  EXPECT_EQ(endpoints.Next(), "x");
  endpoints.OnFailure("x");
  EXPECT_EQ(endpoints.Next(), "c");
}

}  // namespace

}  // namespace firn::client::endpoints_test
