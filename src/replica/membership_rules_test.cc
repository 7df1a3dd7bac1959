// SPDX-License-Identifier: Apache-2.0
#include "replica/membership_rules.h"

#include <gtest/gtest.h>

#include "limits/limit_testing.h"
#include "replica/types/member_addresses.h"

namespace firn::membership_rules_test {
namespace {

// Three voters and a learner that has caught up; node 1 leads.
class MembershipRulesTest : public testing::Test {
 protected:
  MembershipRulesTest() {
    for (std::uint64_t id = 1; id <= 4; ++id) {
      const std::string name = "n" + std::to_string(id);
      state_.members[{id}] = {
          .directory = name, .peer_address = name + ":1", .client_address = name + ":2"};
      peers_.push_back({.id = {id},
                        .match = {10},
                        .next = {11},
                        .pending_snapshot = {},
                        .is_learner = id == 4,
                        .recently_active = id != 1});
    }
    state_.membership = {.voters = {{1}, {2}, {3}}, .learners = {{4}}};
    state_.largest_node = {4};
  }

  std::variant<MembershipChange, MembershipReply> Ask(MembershipRequest::Kind kind, NodeId node,
                                                      const Member& member = {}) {
    return CheckMembershipChange(
        {.kind = kind, .node = node, .member = member},
        {.state = state_, .self = {1}, .commit = {10}, .peers = peers_, .borrowers = borrowers_});
  }
  std::string ReasonAgainst(MembershipRequest::Kind kind, NodeId node, const Member& member = {}) {
    const auto checked = Ask(kind, node, member);
    const auto* reply = std::get_if<MembershipReply>(&checked);
    return reply != nullptr && reply->status == CommandStatus::kRefused ? reply->reason : "";
  }

  ReplicaState state_;
  std::vector<PeerProgress> peers_;
  std::set<NodeId> borrowers_;
};

TEST_F(MembershipRulesTest, NoChangeLeavesTooFewVotersWithCopiesOfTheirOwn) {
  using enum MembershipRequest::Kind;
  borrowers_ = {{4}};
  EXPECT_EQ(ReasonAgainst(kPromote, {4}), "");
  borrowers_ = {{3}, {4}};
  EXPECT_NE(ReasonAgainst(kPromote, {4}).find("node 3 still borrows"), std::string::npos);
  EXPECT_NE(ReasonAgainst(kRemove, {2}), "");
  EXPECT_EQ(ReasonAgainst(kRemove, {3}), "");
  EXPECT_EQ(ReasonAgainst(kRemove, {4}), "");
  borrowers_ = {{1}, {2}, {3}};
  EXPECT_EQ(ReasonAgainst(kPromote, {4}), "") << "it is no worse than before";
  EXPECT_EQ(ReasonAgainst(kRemove, {2}), "");
}

TEST_F(MembershipRulesTest, RejectsTheSeventeenthLearner) {
  const ExpectedLimit limit(Limit::kLearners);
  Member newcomer;
  newcomer.peer_urls = "http://new:1";
  while (state_.membership.learners.size() < 16) {
    EXPECT_EQ(ReasonAgainst(MembershipRequest::Kind::kAnnounce, {}, newcomer), "");
    state_.membership.learners.push_back({++state_.largest_node.value});
  }
  EXPECT_EQ(ReasonAgainst(MembershipRequest::Kind::kAnnounce, {}, newcomer),
            "too many learners: promote or remove one");
}

TEST_F(MembershipRulesTest, RejectsANewNodeAtAMembersAddress) {
  const Member newcomer{.directory = "new", .peer_address = "n3:1", .client_address = "n3:2"};
  EXPECT_EQ(MemberAt(state_.members, newcomer), NodeId{3});
  const std::string reason = ReasonAgainst(MembershipRequest::Kind::kAdd, {}, newcomer);
  EXPECT_NE(reason.find("node 3 is the member at n3:1"), std::string::npos) << reason;
  const Member elsewhere{.directory = "new", .peer_address = "n5:1", .client_address = "n5:2"};
  EXPECT_EQ(MemberAt(state_.members, elsewhere), NodeId{});
  EXPECT_EQ(ReasonAgainst(MembershipRequest::Kind::kAdd, {}, elsewhere), "");
}

TEST_F(MembershipRulesTest, RejectsPromotionWhileAVoterIsDown) {
  EXPECT_EQ(ReasonAgainst(MembershipRequest::Kind::kPromote, {4}), "");
  peers_[2].recently_active = false;
  const std::string reason = ReasonAgainst(MembershipRequest::Kind::kPromote, {4});
  EXPECT_NE(reason.find("node 3 is not responding"), std::string::npos) << reason;
}

TEST_F(MembershipRulesTest, UpdatesAMovedMemberInPlace) {
  for (const std::uint64_t id : {3u, 4u}) {
    Member moved = state_.members[{id}];
    EXPECT_EQ(std::get<MembershipReply>(Ask(MembershipRequest::Kind::kAdd, {}, moved)).node,
              NodeId{id});
    moved.peer_address = "elsewhere:1";
    const auto change = std::get<MembershipChange>(Ask(MembershipRequest::Kind::kAdd, {}, moved));
    EXPECT_EQ(change.steps.at(0).node, NodeId{id});
    EXPECT_EQ(change.steps.at(0).kind,
              id == 3 ? MembershipChange::Kind::kAddVoter : MembershipChange::Kind::kAddLearner);
    EXPECT_EQ(DecodeMember(change.context).value(), moved);
  }
}

TEST_F(MembershipRulesTest, GivesTheUrlOfAnotherMemberOnlyToOneThatRunsThere) {
  constexpr auto kUpdate = MembershipRequest::Kind::kUpdate;
  EXPECT_EQ(ReasonAgainst(kUpdate, {2}, {"", "", "", "http://n3:1"}),
            "node 3 is the member at http://n3:1");
  EXPECT_EQ(ReasonAgainst(kUpdate, {2}, {"n2", "", "", "http://n3:1"}), "");
}

TEST_F(MembershipRulesTest, DefersANewNodeUntilARestoredLeaderHasAnAddress) {
  const Member leader = state_.members[{1}];
  state_.members[{1}].peer_address.clear();
  const auto added = Ask(MembershipRequest::Kind::kAdd, {}, {"new", "n5:1", "n5:2"});
  EXPECT_EQ(std::get<MembershipReply>(added).status, CommandStatus::kOverloaded);
  const auto announced = Ask(MembershipRequest::Kind::kAnnounce, {}, {"", "", "", "http://n5:1"});
  EXPECT_EQ(std::get<MembershipReply>(announced).status, CommandStatus::kOverloaded);
  EXPECT_TRUE(
      std::holds_alternative<MembershipChange>(Ask(MembershipRequest::Kind::kAdd, {}, leader)));
}

}  // namespace
}  // namespace firn::membership_rules_test
