// SPDX-License-Identifier: Apache-2.0
// Elections among nodes that may have lost what they promised, and with a removed voter.
#include <gtest/gtest.h>

#include <deque>
#include <set>

#include "raft/node_testing.h"

namespace firn::raft_recovery_test {
namespace {

using LossKind = PossibleLoss::Kind;

class Group {
 public:
  Group(std::uint64_t voters, std::uint64_t learners = 0) {
    Membership membership;
    for (std::uint64_t id = 1; id <= voters + learners; ++id) {
      (id <= voters ? membership.voters : membership.learners).push_back({id});
    }
    for (std::uint64_t id = 1; id <= voters + learners; ++id) {
      nodes_.emplace_back(RaftConfig{.id = {id}, .seed = id}, StateSnapshot{{1}, {1}, membership},
                          Term{1});
    }
  }

  TestNode& operator[](std::uint64_t id) { return nodes_[id - 1]; }

  // Delivers the messages that are waiting, and returns whether there were any.
  bool Round() {
    std::vector<std::string> sent;
    for (TestNode& node : nodes_) {
      node.Work();
      std::ranges::move(std::exchange(node.outbox, {}), std::back_inserter(sent));
    }
    for (const std::string& bytes : sent) {
      const RaftMessage message = DecodeRaftMessage(bytes).value();
      if (!down.contains(message.from.value) && !down.contains(message.to.value)) {
        (*this)[message.to.value].Step(bytes);
      }
    }
    return !sent.empty();
  }
  void Settle() {
    while (Round()) {
    }
  }
  bool Elects(std::uint64_t id) {
    for (TestNode& node : nodes_) {
      node.raft->ForgetLeader();
    }
    (*this)[id].raft->Campaign();
    Settle();
    return (*this)[id].raft->is_leader();
  }

  std::set<std::uint64_t> down;

 private:
  std::deque<TestNode> nodes_;
};

// One letter a voter: intact, torn tail, lost entries, lost vote or down. The first one campaigns.
bool Elects(std::string_view voters) {
  Group group(voters.size());
  for (std::uint64_t id = 1; id <= voters.size(); ++id) {
    const std::size_t kind = std::string_view("itlv").find(voters[id - 1]);
    if (kind == std::string_view::npos) {
      group.down.insert(id);
    } else if (kind > 0) {
      group[id].loss = {static_cast<LossKind>(kind), {{1}, {2}}};
      group[id].Restart();
    }
  }
  return group.Elects(1);
}

TEST(ElectionInDoubt, SucceedsOnlyIfNoEntryCanHaveBeenCommittedWithoutTheCandidate) {
  for (const char* voters :
       {"ii-", "ttt", "itt", "ttl", "itv", "ttt-", "ttttt", "tttll", "iiill"}) {
    EXPECT_TRUE(Elects(voters)) << voters;
  }
  for (const char* voters :
       {"it-", "tt-", "il-", "iv-", "ill", "lii", "vii", "tttt-", "iit--", "iitl-", "iilll"}) {
    EXPECT_FALSE(Elects(voters)) << voters;
  }
}

TEST(ElectionInDoubt, ALostVoteIsNotCastAgainInTheConfirmedTerm) {
  Group group(3);
  ASSERT_TRUE(group.Elects(1));
  group[2].hard.vote = {};
  group[2].loss = {LossKind::kVote, PossibleLoss::kAnyPosition};
  group[2].Restart();
  for (int tick = 0; tick < 4; ++tick) {
    group[1].raft->Tick();
    group.Settle();
  }
  EXPECT_FALSE(group[2].loss);
  EXPECT_EQ(group[2].hard.vote, NodeId{1});
}

// The leader dies when only the outgoing voter knows that the joint phase has ended.
TEST(Election, SucceedsWhenARemovedVoterHasTheLongestLog) {
  using enum MembershipChange::Kind;
  Group group(3, 1);
  ASSERT_TRUE(group.Elects(1));
  Raft& leader = *group[1].raft;
  leader.ProposeChange(
      {{{kAddVoter, {4}}, {kRemove, {3}}}, MembershipChange::Transition::kEnterJoint});
  group.Settle();
  leader.ProposeChange({.transition = MembershipChange::Transition::kLeaveJoint});
  group.Round();
  group.Round();  // The leader commits, and its next appends are in its outbox.
  leader.Propose("only on the outgoing voter");
  for (const std::string& bytes : std::exchange(group[1].outbox, {})) {
    if (DecodeRaftMessage(bytes)->to == NodeId{3}) {
      group[3].Step(bytes);
    }
  }
  group.down = {1};
  group.Settle();
  ASSERT_FALSE(group[3].raft->membership().HasMember({3}));
  ASSERT_TRUE(group[2].raft->membership().is_joint());
  ASSERT_GT(group[3].LastIndex(), group[2].LastIndex());
  EXPECT_TRUE(group.Elects(2) || group.Elects(2));
}

}  // namespace
}  // namespace firn::raft_recovery_test
