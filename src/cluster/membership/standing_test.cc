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
  void RecordList(const std::string& list) {
    node_.settings.join = list;
    node_.stored.first_start = {list, list, "a:1"};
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
  RecordList(kList);
  StartWith("abwxyz");
  views_["c:2"] = ViewOf(kOther, "cdv");
  EXPECT_FALSE(IsFenced());
  views_["c:2"] = ViewOf(kOther, "cde");
  ASSERT_TRUE(IsFenced());
  EXPECT_EQ(node_.All<action::StoreFile>().back().name, "FENCED");
  EXPECT_NE(node_.progress.why.find("firn recover"), std::string::npos);
}

TEST_F(StandingTest, RivalCountsUnderOtherNamesAndAlsoStopsANodeWithAFullDisk) {
  RecordList(kList);
  node_.storing = Error{ErrorCode::kNoSpace, "full"};
  views_["c:2"] = views_["d:2"] = views_["e:2"] = ViewOf(kOther, "xyz");
  StartWith("ab");
  EXPECT_TRUE(IsFenced());
}

TEST_F(StandingTest, ClusterThatHasHadAMajorityIsNotStopped) {
  RecordList(kList);
  views_["c:1"] = views_["d:2"] = ViewOf(kOther, "abcde");
  StartWith("abc");
  EXPECT_TRUE(node_.All<action::StoreFile>().at(0).content.value().starts_with("list \n"));
  views_["c:1"].leader = {3};
  EXPECT_FALSE(YieldsToClaim());
  EXPECT_FALSE(IsFenced());
}

TEST_F(StandingTest, ChangedListReplacesTheFounders) {
  RecordList(kList);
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
  RecordList("");
  StartWith("a");
  EXPECT_FALSE(YieldsToClaim());  // The dialler answers no probe.
  views_["c:1"] = ViewOf(kOther, "abc");
  StartWith("a");
  EXPECT_TRUE(YieldsToClaim());

  node_.stored.first_start->peer_address = "z:1";
  StartWith("a");
  EXPECT_FALSE(YieldsToClaim());

  RecordList("");
  views_["c:1"].members[{1}].client_address = "a:3";
  StartWith("a");
  EXPECT_FALSE(YieldsToClaim());
}

TEST_F(StandingTest, ClusterAtTheAddressesOfAMinorityStopsOnceTheMajorityHasALeader) {
  RecordList("");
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
  node_.settings.join = kList;
  StartWith("z");
  EXPECT_TRUE(IsFenced());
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

TEST_F(StandingTest, CopyWithTheOriginalsPeerAddressPublishesNothing) {
  node_.settings.advertised.client = "copy:2";
  node_.seen.status.raft.leader = {2};
  views_["a:1"] = ViewOf(kOwn, "abc");
  StartWith("abc");
  EXPECT_TRUE(IsFenced());
  for (const Call& call : node_.All<Call>()) {
    EXPECT_FALSE(call.request.change);
  }
}

TEST_F(StandingTest, AnswerFromAnAddressThatTheNodeHasJustLeftProvesNothing) {
  node_.answer = [this](const Call& call) -> Result<PeerReply> {
    node_.seen.status.members.front().member.peer_address = "a:1";
    return ViewOf(call.addresses.front() == "z:1" ? kOwn : kOther, "zbc");
  };
  StartWith("zbc");
  EXPECT_FALSE(IsFenced());
}

TEST_F(StandingTest, CopyWithConnectionsButNoLeaderAsksTheMembers) {
  node_.seen.reach[{2}].has_incoming = node_.seen.reach[{3}].has_incoming = true;
  views_["c:1"] = ViewOf(kOwn, "zbc");
  views_["c:1"].holder = {6, "z:1"};
  StartWith("abc");
  EXPECT_TRUE(IsFenced());
}

TEST_F(StandingTest, UnregisteredDiallerIsApprovedUnlessAnOriginalContradictsIt) {
  const auto run = [this](const std::string& address, std::uint64_t id, std::string_view hosts) {
    views_[address] = ViewOf(kOwn, hosts);
    views_[address].node = {id};
    views_[address].peer_address = address;
  };
  const auto approves = [this](std::uint64_t id) {
    node_.Run(2s);
    node_.history.clear();
    node_.Deliver(event::UnregisteredDialler{{id}, "x:1"});
    return !node_.All<action::Approve>().empty();
  };
  StartWith("abc");
  run("b:1", 2, "abc");
  EXPECT_FALSE(approves(2)) << "its original runs";
  views_["b:1"].peer_address = "x:1";
  EXPECT_TRUE(approves(2)) << "it has two names";
  views_.erase("b:1");
  run("c:1", 3, "abc");
  EXPECT_FALSE(approves(2)) << "it cannot be probed";
  run("x:1", 2, "aby");
  EXPECT_TRUE(approves(2)) << "it has moved, and has missed a move of node 3";
  run("x:1", 2, "axy");
  EXPECT_FALSE(approves(2)) << "it has run with a copy of node 3";
  run("x:1", 4, "awyx");
  EXPECT_FALSE(approves(4)) << "it has joined such copies";
  run("y:1", 3, "abc");
  EXPECT_TRUE(approves(4)) << "node 3 has got another name";
  views_["y:1"].process = 6;
  EXPECT_FALSE(approves(4));
  views_.erase("c:1");
  EXPECT_TRUE(approves(4)) << "this node has missed the moves";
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
