// SPDX-License-Identifier: Apache-2.0
// What stops a member, and what must not: rival clusters, strangers and copies.
#include <gtest/gtest.h>

#include "cluster/membership/machine_testing.h"

namespace firn::cluster::standing_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kOwn = 9;
constexpr std::uint64_t kOther = 8;
constexpr const char* kList = "a:2,b:2,c:2,d:2,e:2";

PeerReply ViewOf(std::uint64_t cluster, std::string_view hosts) {
  PeerReply view{.cluster = cluster, .node = {1}};
  for (const char letter : hosts) {
    const std::string host(1, letter);
    view.members.emplace(NodeId{view.members.size() + 1}, Member{host, host + ":1", host + ":2"});
  }
  return view;
}

// Node 1, on host a.
class StandingTest : public testing::Test {
 protected:
  StandingTest() {
    node_.stored.identity = Identity{kOwn, {1}, 1};
    node_.settings.advertised = {"a:2", "a:1"};
    node_.settings.process = 5;
    node_.answer = [this](const Call& call) -> Result<PeerReply> {
      if (!call.addresses.empty() && views_.contains(call.addresses.front())) {
        return views_.at(call.addresses.front());
      }
      return Error{ErrorCode::kIo, "no answer"};
    };
  }
  void StartWith(std::string_view hosts) {
    node_.seen.status.members.clear();
    for (const auto& [id, member] : ViewOf(kOwn, hosts).members) {
      MemberStatus& each = node_.seen.status.members.emplace_back();
      each.id = id;
      each.member = member;
    }
    node_.Start();
    node_.Run(0ms);
    node_.Deliver(event::ReplicaStarted{node_.settings.advertised.peer});
  }
  void BeProvisional(const std::string& list) {
    node_.settings.join = list;
    node_.stored.provisional = {list, list, "a:1"};
  }
  bool YieldsToClaim() {
    node_.Deliver(event::Claimed{kOther, {3}, "c:1", {1}});
    return !node_.progress.claimed_by.empty();
  }
  bool IsFenced() {
    node_.Run(10s);
    return node_.progress.phase == Phase::kFailed;
  }

  ScriptedNode node_;
  std::map<std::string, PeerReply> views_;  // By address.
};

TEST_F(StandingTest, MembersOutsideTheListDoNotSaveAProvisionalCluster) {
  BeProvisional(kList);
  StartWith("abwxyz");
  views_["c:2"] = ViewOf(kOther, "cdv");
  EXPECT_FALSE(IsFenced());
  views_["c:2"] = ViewOf(kOther, "cde");
  ASSERT_TRUE(IsFenced());
  EXPECT_EQ(node_.All<action::StoreFile>().back().name, "FENCED");
  EXPECT_NE(node_.progress.why.find("firn recover"), std::string::npos);
}

TEST_F(StandingTest, RivalCountsUnderOtherNamesAndAlsoStopsANodeWithAFullDisk) {
  BeProvisional(kList);
  node_.storing = Error{ErrorCode::kNoSpace, "full"};
  views_["c:2"] = views_["d:2"] = views_["e:2"] = ViewOf(kOther, "xyz");
  StartWith("ab");
  EXPECT_TRUE(IsFenced());
}

TEST_F(StandingTest, ClusterThatHasHadAMajorityIsNeverStopped) {
  BeProvisional(kList);
  views_["c:1"] = views_["d:2"] = ViewOf(kOther, "abcde");
  StartWith("abc");
  EXPECT_EQ(node_.All<action::StoreFile>().at(0).content, std::nullopt);
  node_.seen.status.members.resize(1);
  EXPECT_FALSE(YieldsToClaim());
  EXPECT_FALSE(IsFenced());
}

TEST_F(StandingTest, ChangedListReplacesTheFounders) {
  BeProvisional(kList);
  node_.settings.join = "a:2,x:2,y:2";
  views_["c:2"] = ViewOf(kOther, "cde");
  StartWith("a");
  EXPECT_FALSE(IsFenced());
}

TEST_F(StandingTest, NodeThatCrashedRightAfterItsCreationIsStillProvisional) {
  node_.stored.join = {1, kList, "a:2", "a:1", "", kList};
  views_["c:2"] = ViewOf(kOther, "cde");
  StartWith("a");
  EXPECT_TRUE(IsFenced());
}

TEST_F(StandingTest, SingleNodeYieldsOnlyWhereItWasCreatedAndToAClusterThatDescribesIt) {
  BeProvisional("");
  StartWith("a");
  EXPECT_TRUE(YieldsToClaim());  // The dialler answers no probe.
  views_["c:1"] = ViewOf(kOther, "abc");
  StartWith("a");
  EXPECT_TRUE(YieldsToClaim());

  node_.stored.provisional->peer_address = "z:1";
  StartWith("a");
  EXPECT_FALSE(YieldsToClaim());

  BeProvisional("");
  views_["c:1"].members[{1}].client_address = "a:3";
  StartWith("a");
  EXPECT_FALSE(YieldsToClaim());
}

TEST_F(StandingTest, FounderWithoutAListButWithMembersStopsOnlyForALargerClusterWithALeader) {
  BeProvisional("");
  views_["c:1"] = ViewOf(kOther, "abcde");
  StartWith("ab");
  EXPECT_FALSE(YieldsToClaim() || IsFenced());
  views_["c:1"].leader = {3};
  YieldsToClaim();
  EXPECT_TRUE(IsFenced());
  StartWith("abx");
  EXPECT_FALSE(YieldsToClaim() || IsFenced());
}

TEST_F(StandingTest, OnlyAnotherProcessWithItsIdProvesThatANodeIsACopy) {
  StartWith("zbc");
  EXPECT_FALSE(IsFenced());
  views_["z:1"] = ViewOf(kOther, "z");
  EXPECT_FALSE(IsFenced());
  views_["z:1"] = ViewOf(kOwn, "zbc");
  views_["z:1"].node = {2};
  EXPECT_FALSE(IsFenced());
  views_["z:1"].node = {1};
  EXPECT_TRUE(IsFenced());

  StartWith("z");  // The only member.
  EXPECT_FALSE(IsFenced());
  views_["z:1"].process = node_.settings.process;  // Another name of this node.
  StartWith("zbc");
  EXPECT_FALSE(IsFenced());
}

TEST_F(StandingTest, MovedNodeReplaysItsLogBeforeItLooksForAnOriginal) {
  views_["z:1"] = ViewOf(kOwn, "zbc");
  node_.seen.status.raft.hard.commit = {7};
  StartWith("zbc");
  EXPECT_FALSE(IsFenced());
  node_.seen.status.members.front().member.peer_address = "a:1";
  node_.seen.status.applied = {7};
  EXPECT_FALSE(IsFenced());
}

TEST_F(StandingTest, MemberNamesAHolderOnlyIfAMajorityConfirmsItsList) {
  views_["b:1"] = ViewOf(kOwn, "abc");
  views_["b:1"].node = node_.seen.status.raft.leader = {2};
  StartWith("abc");
  for (const CommandStatus read : {CommandStatus::kNotLeader, CommandStatus::kDone}) {
    node_.read = read;
    node_.Deliver(event::HolderRequested{1, {2}});
    EXPECT_EQ(node_.All<action::Reply>().back().holder.has_value(), read == CommandStatus::kDone);
  }
}

}  // namespace
}  // namespace firn::cluster::standing_test
