// SPDX-License-Identifier: Apache-2.0
//
// How many messages a write and a read take, and when the deferred ones leave.
#include <gtest/gtest.h>

#include <deque>
#include <set>

#include "raft/node_testing.h"

namespace firn::deferred_messages_test {
namespace {

// Node 1 leads. Members with lower ids answer sooner.
class DeferredMessagesTest : public testing::Test {
 protected:
  void Start(const Membership& membership = {{{1}, {2}, {3}}}, NodeId old_release = {}) {
    for (const NodeId id : membership.AllMembers()) {
      nodes.emplace_back(RaftConfig{.id = id, .defers_messages = id != old_release},
                         StateSnapshot{{1}, {1}, membership}, Term{1});
    }
    raft(1).Campaign();
    Settle();
    raft(1).Tick();
    Settle();
  }
  Raft& raft(std::size_t id) { return *nodes[id - 1].raft; }

  // These return the number of delivered messages.
  int Settle() {
    int count = 0;
    for (int before = -1; std::exchange(before, count) != count;) {
      for (TestNode& node : nodes) {
        node.Work();
        if (paused.contains(node.config.id.value)) {
          continue;
        }
        for (const std::string& bytes : std::exchange(node.outbox, {})) {
          nodes[DecodeRaftMessage(bytes).value().to.value - 1].Step(bytes);
          ++count;
        }
      }
    }
    return count;
  }
  int Write() {
    raft(1).Propose("x");
    return Settle();
  }
  int Read(std::size_t id) {
    raft(id).ReadIndex(Cat(++reads));
    return Settle();
  }
  int SendOverdue() {
    raft(1).SendOverdue();
    return Settle();
  }
  bool IsAnswered(std::size_t id) const {
    return !nodes[id - 1].reads.empty() && nodes[id - 1].reads.back().second == Cat(reads);
  }
  bool IsCurrent(std::size_t id) { return raft(id).applied() == raft(1).log().LastIndex(); }

  std::deque<TestNode> nodes;
  std::set<std::uint64_t> paused;  // Their messages wait.
  int reads = 0;
};

TEST_F(DeferredMessagesTest, AWriteTakesOneRoundAndTheLastCommitFollowsUnanswered) {
  Start();
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(Write(), 4);
    EXPECT_EQ(SendOverdue(), 0);
  }
  EXPECT_TRUE(raft(1).has_deferred());
  EXPECT_EQ(SendOverdue(), 2);
  EXPECT_TRUE(IsCurrent(2) && IsCurrent(3));
  EXPECT_FALSE(raft(1).has_deferred());
}

TEST_F(DeferredMessagesTest, AFollowerWithARecentReaderLearnsOfCommitsAtOnce) {
  Start();
  Write();
  raft(3).RequestPromptCommits();
  Settle();
  for (int tick = 0; tick < 100; ++tick) {
    EXPECT_TRUE(IsCurrent(3));
    EXPECT_EQ(Write(), 5);
    EXPECT_EQ(Write(), 5);
    raft(3).Tick();
  }
  Write();
  EXPECT_EQ(Write(), 4);
}

TEST_F(DeferredMessagesTest, AFollowerOfAnEarlierReleaseLearnsOfCommitsAtOnce) {
  Start({{{1}, {2}, {3}}}, {3});
  Write();
  EXPECT_TRUE(IsCurrent(3));
  EXPECT_EQ(Read(3), 4);
  EXPECT_TRUE(IsAnswered(3));
}

TEST_F(DeferredMessagesTest, ChangesAndHandOversAreAnnouncedAtOnce) {
  Start();
  raft(1).ProposeChange({.steps = {{MembershipChange::Kind::kRemove, {3}}}});
  Settle();
  EXPECT_TRUE(IsCurrent(2) && IsCurrent(3));
  Write();
  paused = {2};
  raft(1).TransferLeadership({2});
  Settle();
  EXPECT_TRUE(IsCurrent(2));
}

TEST_F(DeferredMessagesTest, AReadTakesTwoMessagesOnAnyOfThreeNodes) {
  Start();
  Write();
  for (const std::size_t id : {1U, 2U, 3U}) {
    EXPECT_EQ(Read(id), 2);
    EXPECT_TRUE(IsAnswered(id) && IsCurrent(id));
  }
}

TEST_F(DeferredMessagesTest, AReadTakesFourMessagesOnAnyOfFiveNodes) {
  Start({{{1}, {2}, {3}, {4}, {5}}});
  for (const std::size_t id : {1U, 2U, 5U}) {
    EXPECT_EQ(Read(id), 4);
    EXPECT_TRUE(IsAnswered(id));
  }
}

TEST_F(DeferredMessagesTest, AReadAsksBothMajoritiesOfAJointMembership) {
  Start({.voters = {{1}, {2}, {4}}, .outgoing_voters = {{1}, {3}, {5}}});
  EXPECT_EQ(Read(1), 4);
  EXPECT_TRUE(IsAnswered(1));
}

TEST_F(DeferredMessagesTest, APausedFollowerDelaysOneReadAndIsChosenAgainWhenItIsQuicker) {
  Start();
  paused = {2};
  Read(1);
  EXPECT_EQ(SendOverdue(), 0);
  EXPECT_EQ(SendOverdue(), 2);
  EXPECT_TRUE(IsAnswered(1));
  for (const int messages : {3, 2, 2}) {
    EXPECT_EQ(Read(1), messages);
    EXPECT_TRUE(IsAnswered(1));
  }
  paused = {};
  raft(1).Tick();
  Settle();
  paused = {3};
  EXPECT_EQ(Read(1), 2);
  EXPECT_TRUE(IsAnswered(1));
}

TEST_F(DeferredMessagesTest, AFollowersRequestConfirmsNoOtherRead) {
  Start();
  raft(3).ReadIndex("earlier");
  paused = {2};
  Read(1);
  EXPECT_FALSE(IsAnswered(1));
}

TEST_F(DeferredMessagesTest, AFollowersReadDoesNotWaitForTheLeadersRound) {
  Start();
  paused = {2};
  raft(1).ReadIndex("earlier");
  EXPECT_EQ(Read(3), 3);
  EXPECT_TRUE(IsAnswered(3));
  EXPECT_TRUE(nodes[0].reads.empty());
  paused = {};
  Settle();
  ASSERT_EQ(nodes[0].reads.size(), 1U);
  EXPECT_EQ(nodes[0].reads[0].second, "earlier");
}

}  // namespace
}  // namespace firn::deferred_messages_test
