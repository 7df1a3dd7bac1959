// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "cluster/membership/machine_testing.h"

namespace firn::cluster::membership_machine_test {
namespace {

using namespace std::chrono_literals;
using enum CommandStatus;
using ChangeKind = MembershipRequest::Kind;

Member At(std::uint64_t directory, const std::string& host) {
  return {FormatId(directory), host + ":1", host + ":2"};
}

// Node 1 of three, which follows node 2.
class MemberTest : public testing::Test {
 protected:
  MemberTest() {
    node_.stored.identity = Identity{9, {1}, 1};
    node_.settings.advertised = {"n1:2", "n1:1"};
    for (const std::uint64_t id : {1U, 2U, 3U}) {
      MemberStatus& each = status_.members.emplace_back();
      each.id = {id};
      view_.members[{id}] = each.member = At(id, "n" + std::to_string(id));
    }
    status_.applied = view_.applied;
    status_.raft.leader = {2};
    node_.answer = [this](const Call& call) {
      if (call.request.change) {
        changes_.push_back(call);
      }
      return view_;
    };
  }
  void Start() {
    node_.Start();
    node_.Run(0ms);
    node_.Deliver(event::ReplicaStarted{node_.settings.advertised.peer});
  }
  void Lead() {
    status_.raft.leader = {1};
    status_.raft.role = RaftRole::kLeader;
    Start();
  }
  MembershipReply Ask(const event::Requested& request) {
    node_.history.clear();
    node_.Deliver(request);
    node_.Run(8s);
    const auto replies = node_.All<action::Reply>();
    EXPECT_EQ(replies.size(), 1U);
    return replies.at(0).reply;
  }
  MembershipReply Add(const Member& member) { return Ask({1, {ChangeKind::kAdd, {}, member}}); }
  Phase PhaseAfter(std::chrono::milliseconds duration) {
    node_.Run(duration);
    return node_.progress.phase;
  }

  ScriptedNode node_;
  ReplicaStatus& status_ = node_.seen.status;
  PeerReply view_{.cluster = 9, .node = {2}, .leader = {2}, .applied = {10}, .change = {kDone}};
  std::vector<Call> changes_;
  const MembershipRequest removal_{ChangeKind::kRemove, {3}, {}};
};

TEST_F(MemberTest, UnchangedVoterServesAtOnceAndCallsNobody) {
  node_.seen.reach[{2}].has_incoming = node_.seen.reach[{3}].has_incoming = true;
  Start();
  EXPECT_EQ(node_.progress.phase, Phase::kServing);
  node_.Run(10s);
  EXPECT_TRUE(node_.All<Call>().empty());
}

TEST_F(MemberTest, WritesNothingAmongMembersOfAnOlderRelease) {
  node_.stored.members_to_check = view_.members;
  node_.stored.is_claimed = true;
  view_.supported_level = kBaseLevel - 1;
  node_.Start();
  ASSERT_EQ(PhaseAfter(10s), Phase::kFailed);
  EXPECT_TRUE(node_.progress.failure->context.starts_with("node 2 at n2:1 runs a release before"));
  EXPECT_TRUE(node_.All<action::StoreFile>().empty());
}

TEST_F(MemberTest, StartsAmongSilentMembersAndThoseOfTheBaseLevel) {
  node_.stored.members_to_check = view_.members;
  view_.supported_level = kBaseLevel;
  node_.answer = [this](const Call& call) {
    return call.addresses.at(0) == "n2:1" ? Result<PeerReply>(view_)
                                          : Error{ErrorCode::kIo, "down"};
  };
  node_.Start();
  EXPECT_EQ(PhaseAfter(0ms), Phase::kOpening);
  EXPECT_EQ(node_.All<Call>().size(), 3U) << "the silent one on both ports";
}

TEST_F(MemberTest, LeaderAllowsTheNewestLevelOnceEveryMemberAnswersWithIt) {
  node_.seen.cluster_level = kBaseLevel;
  Result<PeerReply> third = Error{ErrorCode::kIo, "down"};
  node_.answer = [&](const Call& call) { return call.addresses.at(0) == "n3:1" ? third : view_; };
  Lead();
  const auto is_allowed = [this] {
    node_.Run(5s);
    return !node_.All<action::AllowNewestLevel>().empty();
  };
  EXPECT_FALSE(is_allowed());
  third = PeerReply{.cluster = 9, .node = {3}, .supported_level = kBaseLevel};
  EXPECT_FALSE(is_allowed());
  third = PeerReply{.cluster = 8, .node = {3}};
  EXPECT_FALSE(is_allowed()) << "another cluster has the address";
  third = PeerReply{.cluster = 9, .node = {3}};
  EXPECT_TRUE(is_allowed());
}

TEST_F(MemberTest, UnadmittedMemberFindsTheLeaderAndServesOnlyOnceAdmitted) {
  node_.stored.has_origin = true;
  node_.stored.join = JoinAttempt{1, "1=http://n1:1,2=http://n2:1", "n1:2", "n1:1"};
  status_.members[0].member = view_.members[{1}] = {"", "n1:1", "", "http://n1:1"};
  view_.change = {kOverloaded};
  const ReplicaStatus with_data = std::exchange(status_, {});
  Start();
  ASSERT_EQ(changes_.size(), 1U);
  EXPECT_EQ(changes_[0].request.change->kind, ChangeKind::kStart);
  status_ = with_data;
  EXPECT_EQ(PhaseAfter(1s), Phase::kCatchingUp);
  view_.change = {kRefused, {1}, "another directory has the place"};
  EXPECT_EQ(PhaseAfter(1s), Phase::kFailed);
}

TEST_F(MemberTest, MovedFollowerRegistersBeforeItServes) {
  node_.settings.advertised.peer = "new:1";
  view_.change = {kOverloaded};
  Start();
  EXPECT_EQ(PhaseAfter(3s), Phase::kPublishing);
  view_.change = {kDone};
  EXPECT_EQ(PhaseAfter(100ms), Phase::kServing);
  EXPECT_EQ(changes_.back().request.change->member.peer_address, "new:1");
}

TEST_F(MemberTest, MovedMemberServesWithoutAQuorumAndFindsTheOthers) {
  node_.settings.advertised.peer = "new:1";
  node_.settings.join = "other:2";
  status_.raft.leader = {};
  view_.change = {kNotLeader};
  view_.peer_address = "other:1";
  Start();
  EXPECT_EQ(PhaseAfter(2s), Phase::kServing);
  EXPECT_EQ(node_.All<action::Suggest>().at(0).address, "other:1");
}

TEST_F(MemberTest, MemberWithoutARecordedAddressServesAndProbesUntilItFindsItself) {
  node_.settings.uses_peer_urls = true;
  node_.settings.advertised.peer = "new:1";
  status_.members[0].member.peer_urls = "http://n1:1";
  Start();
  EXPECT_EQ(node_.progress.phase, Phase::kServing);
  node_.Run(60s);
  EXPECT_TRUE(changes_.empty() && node_.All<action::StoreFile>().empty());
  node_.answer = [this, usual = node_.answer](const Call& call) {
    view_.node = {call.addresses.front() == "new:1" ? 1U : 2U};
    return usual(call);
  };
  node_.Run(10s);
  EXPECT_EQ(changes_.at(0).request.change->member.peer_urls, "http://new:1");
  EXPECT_EQ(node_.All<action::StoreFile>().size(), 1U);
}

TEST_F(MemberTest, NodeWithoutDataFindsEachLeaderThroughAFollower) {
  node_.settings.join = "n3:2";
  status_.members.clear();
  view_.members[{4}] = At(4, "n4");
  node_.answer = [this](const Call& call) {
    view_.node = {static_cast<std::uint64_t>(call.addresses.front().at(1) - '0')};
    view_.peer_address = view_.members.at(view_.node).peer_address;
    return view_;
  };
  Start();
  for (const NodeId leader : {NodeId{2}, NodeId{4}}) {
    view_.leader = leader;
    node_.Run(1s);
    EXPECT_EQ(node_.All<action::Suggest>().back().member, leader);
  }
}

TEST_F(MemberTest, ChecksItsAddressesAgainOnceItHasCaughtUp) {
  status_.is_catching_up = true;
  Start();
  status_.members[0].member = At(1, "former");
  status_.is_catching_up = false;
  node_.Run(1s);
  EXPECT_EQ(changes_.size(), 1U);
}

TEST_F(MemberTest, LearnerRequestsPromotionUntilItVotes) {
  node_.stored.join = JoinAttempt{1, "n2:2", "n1:2", "n1:1"};
  status_.members[0].is_learner = true;
  view_.change = {kRefused};
  Start();
  EXPECT_EQ(PhaseAfter(1s), Phase::kServing);
  EXPECT_EQ(changes_.at(1).request.change->kind, ChangeKind::kPromote);
  EXPECT_TRUE(node_.All<action::StoreFile>().empty());
  status_.members[0].is_learner = false;
  node_.Run(1s);
  EXPECT_EQ(node_.All<action::StoreFile>().at(0).name, "JOIN");
}

TEST_F(MemberTest, AnnouncedVoterRequestsPromotionWithoutJoin) {
  status_.members[0].is_learner = status_.members[0].member.wants_vote = true;
  Start();
  EXPECT_EQ(changes_.at(0).request.change->kind, ChangeKind::kPromote);
}

TEST_F(MemberTest, LearnerBelievesItsRemovalOnlyFromAMemberThatIsNotBehind) {
  status_.members[0].is_learner = true;
  view_.members.erase({1});
  view_.applied = {9};
  Start();
  EXPECT_EQ(PhaseAfter(10s), Phase::kServing);
  view_.applied = {11};
  EXPECT_EQ(PhaseAfter(4s), Phase::kRemoved);
}

TEST_F(MemberTest, NodeWithoutDataBelievesItsRemovalOnlyFromTheLeader) {
  node_.settings.join = "n2:2";
  status_ = {};
  view_.members.erase({1});
  view_.change = {kNotLeader};
  Start();
  EXPECT_EQ(PhaseAfter(10s), Phase::kServing);
  view_.change = {kRefused, {}, "", MembershipError::kNotFound};
  EXPECT_EQ(PhaseAfter(4s), Phase::kRemoved);
}

TEST_F(MemberTest, RemovedNodeStopsServingAtOnceAndIsReleasedOnlyByTheLeader) {
  Start();
  status_.members.erase(status_.members.begin());
  view_.members.erase({1});
  view_.change = {kOverloaded};
  EXPECT_EQ(PhaseAfter(200ms), Phase::kRemoved);
  node_.Run(5s);
  EXPECT_FALSE(node_.progress.is_released);
  view_.change = {kRefused, {}, "", MembershipError::kNotFound};
  node_.Run(200ms);
  EXPECT_TRUE(node_.progress.is_released);
  node_.history.clear();
  node_.Run(10s);
  EXPECT_TRUE(node_.history.empty());
}

TEST_F(MemberTest, ForwardsAChangeOnThePeerPort) {
  Start();
  EXPECT_EQ(Ask({.change = removal_}).status, kNotLeader);
  EXPECT_EQ(Ask({.change = removal_, .may_forward = true}).status, kDone);
  EXPECT_EQ(changes_.back().port, Port::kPeer);
}

TEST_F(MemberTest, RefusalAfterALostReplyIsAnUnknownOutcome) {
  node_.answer = [calls = 0](const Call&) mutable {
    return ++calls == 1 ? Result<PeerReply>(Error{ErrorCode::kIo, "lost"})
                        : PeerReply{.change = {kRefused}};
  };
  Start();
  EXPECT_EQ(Ask({.change = removal_, .may_forward = true}).status, kUnknown);
}

TEST_F(MemberTest, PeerNeedsItsCertificateAndDirectoryAndALeaderWithAQuorum) {
  Lead();
  EXPECT_EQ(Ask({1, removal_, PeerCaller{{9, {2}, 2}, true}}).status, kDone);
  EXPECT_EQ(Ask({1, removal_, PeerCaller{{9, {2}, 2}, false}}).status, kRefused);
  EXPECT_EQ(Ask({1, removal_, PeerCaller{{9, {2}, 2}, std::nullopt}}).status, kOverloaded);
  EXPECT_EQ(Ask({1, removal_, PeerCaller{{9, {2}, 7}, true}}).status, kRefused);
  EXPECT_EQ(Ask({1, removal_, PeerCaller{{8, {2}, 2}, true}}).status, kNotLeader);
  const event::Requested by_stranger{1, removal_, PeerCaller{{9, {4}, 4}, std::nullopt}};
  node_.proposal = {kOverloaded};  // Its removal is not complete.
  EXPECT_EQ(Ask(by_stranger).status, kOverloaded);
  const MembershipRequest proposed = node_.All<action::Propose>().at(0).request;
  EXPECT_TRUE(proposed.kind == ChangeKind::kStart && proposed.member.directory.empty());
  node_.proposal = {kRefused, {}, "", MembershipError::kNotFound};
  EXPECT_EQ(Ask(by_stranger).error, MembershipError::kNotFound);
  node_.read = kUnknown;
  EXPECT_EQ(Ask(by_stranger).status, kNotLeader);
}

TEST_F(MemberTest, RemovedLeaderRepliesOnceItHasASuccessor) {
  Lead();
  node_.proposal = {kNotLeader};
  node_.Deliver(event::Requested{1, {ChangeKind::kRemove, {1}, {}}});
  node_.Run(1s);
  EXPECT_TRUE(node_.All<action::Reply>().empty());
  status_.raft.leader = {2};
  node_.Run(100ms);
  EXPECT_EQ(node_.All<action::Reply>().at(0).reply.status, kNotLeader);
}

TEST_F(MemberTest, NewcomerReplacesOnlyAnUnreachableMemberAtItsAddress) {
  Lead();
  EXPECT_EQ(Add(At(4, "n4")).status, kDone);
  EXPECT_EQ(node_.All<action::Propose>().size(), 1U);
  node_.next_proposal = {kRefused, {2}, "", MembershipError::kUrlsInUse};
  EXPECT_EQ(Add(At(4, "n2")).status, kDone);
  EXPECT_EQ(node_.All<action::Propose>().at(1).request.node, NodeId{2});
  EXPECT_EQ(node_.All<action::Propose>().at(2).request.kind, ChangeKind::kAdd);
  for (const PeerReach& there : {PeerReach{true, "n2:1", ""}, PeerReach{false, "", "n2:1"}}) {
    node_.seen.reach[{2}] = there;
    EXPECT_TRUE(Add(At(4, "n2")).reason.starts_with("node 2 is at n2:1 and is still running"));
  }
}

TEST_F(MemberTest, RemovedNodeDoesNotReplaceTheMemberAtItsAddress) {
  Lead();
  node_.proposal = {kRefused, {4}, "node 4 was used before"};
  EXPECT_EQ(Ask({1, {ChangeKind::kAdd, {4}, At(4, "n2")}}).status, kRefused);
  ASSERT_EQ(node_.All<action::Propose>().size(), 1U);
  EXPECT_EQ(node_.All<action::Propose>().at(0).request.kind, ChangeKind::kAdd);
}

TEST_F(MemberTest, MemberMovesToTheFormerAddressOfAnotherWithoutRemovingIt) {
  Lead();
  for (const PeerReach& elsewhere : {PeerReach(), PeerReach{true, "n2:1", "n2:1"}}) {
    node_.seen.reach[{3}] = elsewhere;
    EXPECT_EQ(Add(At(2, "n3")).status, kDone);
    EXPECT_EQ(node_.All<action::Propose>().size(), 1U);
  }
  node_.seen.reach[{3}] = {true, "n3:1", "n3:1"};
  EXPECT_EQ(Add(At(2, "n3")).status, kOverloaded);
}

TEST_F(MemberTest, LeaderVouchesForAMemberThatAloneRunsAtItsNewUrl) {
  Lead();
  const auto vouches = [this] {
    Ask({1, {ChangeKind::kUpdate, {2}, {FormatId(2), "", "", "http://n3:1"}}});
    return !node_.All<action::Propose>().at(0).request.member.directory.empty();
  };
  EXPECT_FALSE(vouches());
  node_.seen.reach[{2}] = {true, "n3:1", ""};
  EXPECT_FALSE(vouches()) << "node 3 may only be stopped";
  node_.seen.reach[{3}] = {true, "n2:1", ""};
  EXPECT_TRUE(vouches());
  node_.seen.reach[{3}] = {false, "", "n3:1"};
  EXPECT_FALSE(vouches());
}

TEST_F(MemberTest, MemberMayMoveUnlessActiveAtOldAddress) {
  Lead();
  EXPECT_EQ(Add(At(2, "new")).status, kDone);
  node_.seen.reach[{2}] = {true, "new:1", ""};
  EXPECT_EQ(Add(At(2, "new")).status, kDone);
  node_.seen.reach[{2}] = {true, "n2:1", ""};
  EXPECT_TRUE(Add(At(2, "new")).reason.ends_with("a copy of the same directory, stop one"));
}

}  // namespace
}  // namespace firn::cluster::membership_machine_test
