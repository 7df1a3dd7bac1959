// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/initial_cluster.h"

#include <gtest/gtest.h>

#include "cluster/membership/founder_election.h"

namespace firn::cluster::initial_cluster_test {
namespace {

TEST(InitialCluster, OrdersMembersByNameAndRejectsBadEntries) {
  const auto members = ParseInitialCluster("b=https://[::1]:1, a=http://a:1,b=http://b:2").value();
  ASSERT_EQ(members.size(), 2U);
  EXPECT_EQ(members[1].peer_address, "[::1]:1");
  EXPECT_EQ(members[1].peer_urls, "https://[::1]:1,http://b:2");
  for (const char* bad : {"a", "a=", "a=a:1", "a=http://a", "a=http://a:1,b=https://a:1"}) {
    EXPECT_FALSE(ParseInitialCluster(bad)) << bad;
  }
}

TEST(InitialCluster, OnlyTheNodeThatAMajorityDefersToMayFound) {
  Deferrals waiting{{"a", ""}, {"b", ""}, {"c", "a"}, {"d", "b"}};
  EXPECT_FALSE(MayFound("a", waiting, 4));
  EXPECT_FALSE(MayFound("b", waiting, 4));
  waiting["e"] = "d";
  EXPECT_TRUE(MayFound("b", waiting, 5));
  waiting["b"] = "a";
  EXPECT_FALSE(MayFound("b", waiting, 5));
  EXPECT_TRUE(MayFound("a", waiting, 5));
}

}  // namespace

}  // namespace firn::cluster::initial_cluster_test
