// SPDX-License-Identifier: Apache-2.0
//
// database/routing_test.cc has the scenes with probes.
#include "client/calls/endpoints.h"

#include <gtest/gtest.h>

namespace firn::client::endpoints_test {
namespace {

TEST(Endpoints, SimultaneousFailuresAdvanceByOneNode) {
  Endpoints endpoints({"a", "b", "c"}, false);
  endpoints.OnFailure("a", false, {});
  endpoints.OnFailure("a", false, {});
  EXPECT_EQ(endpoints.Next(), "b");
  endpoints.OnRedirect("b", "x", false, {});
  endpoints.OnFailure("b", false, {});  // A late failure from a node that is no longer the target.
  EXPECT_EQ(endpoints.Next(), "x");
  endpoints.OnFailure("x", false, {});
  EXPECT_EQ(endpoints.Next(), "c");
}

}  // namespace

}  // namespace firn::client::endpoints_test
