// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/founding_rules.h"

#include <gtest/gtest.h>

#include "replica/types/member_addresses.h"

namespace firn::cluster::founding_rules_test {
namespace {

using Kind = ProbeResult::Kind;
using List = std::vector<std::string>;

const List kList{"a:1", "b:1", "c:1"};

ProbeResult Self(const std::string& address) { return {.address = address, .kind = Kind::kSelf}; }
ProbeResult Waiting(const std::string& address, const std::string& directory = "5",
                    const List& list = kList) {
  return {.address = address,
          .kind = Kind::kWaiting,
          .reply = {.members = {{NodeId{}, {directory, "", ""}}}, .awaited_addresses = list}};
}
ProbeResult InCluster(const std::string& address) {
  return {.address = address, .kind = Kind::kMember};
}
ProbeResult Nobody(const std::string& address) { return {.address = address}; }

TEST(FoundingRules, OnlyFirstListedNodeFounds) {
  EXPECT_EQ(Decide({Self("a:1"), Waiting("b:1"), Waiting("c:1")}, "7", false),
            BootstrapDecision::kCreate);
  for (const bool has_timed_out : {false, true}) {
    EXPECT_EQ(Decide({Waiting("a:1"), Self("b:1"), Waiting("c:1")}, "1", has_timed_out),
              BootstrapDecision::kWait);
    EXPECT_EQ(Decide({Nobody("a:1"), Self("b:1"), Nobody("c:1")}, "1", has_timed_out),
              BootstrapDecision::kWait);
  }
}

TEST(FoundingRules, ANewDirectoryNeverFoundsWhileAnyMemberAnswers) {
  EXPECT_EQ(Decide({Self("a:1"), Nobody("b:1"), InCluster("c:1")}, "1", true),
            BootstrapDecision::kJoin);
  EXPECT_EQ(Decide({InCluster("a:1"), Self("b:1"), Nobody("c:1")}, "1", false),
            BootstrapDecision::kJoin);
}

TEST(FoundingRules, FirstNodeWaitsBrieflyForUnreachableNodes) {
  EXPECT_EQ(Decide({Self("a:1"), Waiting("b:1"), Nobody("c:1")}, "1", false),
            BootstrapDecision::kWait);
  EXPECT_EQ(Decide({Self("a:1"), Waiting("b:1"), Nobody("c:1")}, "1", true),
            BootstrapDecision::kCreate);
  EXPECT_EQ(Decide({Self("a:1")}, "1", false), BootstrapDecision::kCreate);
}

TEST(FoundingRules, UnlistedNodeNeverFounds) {
  EXPECT_EQ(Decide({Nobody("a:1")}, "1", true), BootstrapDecision::kWait);
  EXPECT_EQ(Decide({Waiting("a:1"), Waiting("b:1")}, "1", true), BootstrapDecision::kWait);
}

TEST(FoundingRules, SmallerDirectoryIdFoundsWhenListsDiffer) {
  const ProbeResult other = Waiting("b:1", "5", {"b:1", "a:1"});
  EXPECT_EQ(Decide({Self("a:1"), other}, "4", true), BootstrapDecision::kCreate);
  EXPECT_EQ(Decide({Self("a:1"), other}, "6", true), BootstrapDecision::kWait);
}

TEST(FoundingRules, WarnsOfAListWhoseMajorityIsAMinorityOfTheVoters) {
  const MembershipSettings settings{.join = "a:1,b:1,c:1", .needs_majority = true};
  EXPECT_EQ(RiskOfJoinList(settings, 4), "");
  EXPECT_TRUE(RiskOfJoinList(settings, 5).starts_with("join lists too few of the 5 voters"));
}

TEST(FoundingRules, SplitsCommaSeparatedList) {
  EXPECT_EQ(SplitAddresses("a:1, b:1,,c:1 "), kList);
  EXPECT_EQ(SplitAddresses("a:1"), List{"a:1"});
  EXPECT_EQ(SplitAddresses(""), List{});
}

}  // namespace

}  // namespace firn::cluster::founding_rules_test
