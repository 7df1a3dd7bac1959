// SPDX-License-Identifier: Apache-2.0
//
// What neither etcd's data files nor the twin check: limits, flow control as the server sets it,
// bad disks, bad peers, and the places where our core differs on purpose.
#include "raft/raft.h"

#include <gtest/gtest.h>

#include <functional>

#include "limits/limit_testing.h"
#include "raft/node_testing.h"

// NOLINTBEGIN(bugprone-reserved-identifier, readability-identifier-naming): the sanitizers' name.
extern "C" [[gnu::weak]] int __sanitizer_install_malloc_and_free_hooks(
    void (*)(const volatile void*, std::size_t), void (*)(const volatile void*));
// NOLINTEND(bugprone-reserved-identifier, readability-identifier-naming): see above.

namespace firn::raft_test {
namespace {

using enum RaftMessageKind;

constexpr std::size_t kMessageBytes = 1'000;

// Three voters. Node 1 leads in term 2, and all have committed its entry 2.
class RaftTest : public testing::Test {
 protected:
  RaftTest() {
    leader.Campaign();
    Settle();
  }

  static TestNode Voter(std::uint64_t id, std::vector<NodeId> voters = {{1}, {2}, {3}}) {
    return {{.id = {id},
             .seed = id,
             .message_bytes_max = kMessageBytes,
             .unapplied_bytes_max = 8 * kMessageBytes,
             .in_flight_bytes_max = 8 * kMessageBytes},
            {{1}, {1}, {std::move(voters)}},
            {1}};
  }

  void Settle() {
    for (bool is_busy = true; std::exchange(is_busy, false);) {
      for (TestNode* node : nodes) {
        if (node != stuck) {
          node->Work();
        }
        while (node->raft->has_deferred()) {
          node->raft->SendOverdue();
        }
        for (const std::string& bytes : std::exchange(node->outbox, {})) {
          const RaftMessage message = DecodeRaftMessage(bytes).value();
          is_busy = true;
          holds(message) ? held.push_back(bytes) : nodes.at(message.to.value - 1)->Step(bytes);
        }
      }
    }
  }
  void Tick(int ticks) {
    for (; ticks > 0; --ticks) {
      leader.Tick();
      Settle();
    }
  }
  void Write(int count, std::size_t bytes) {
    for (; count > 0; --count) {
      ASSERT_EQ(leader.Propose(std::string(bytes, 'x')), ProposalStatus::kAppended);
      Settle();
    }
  }
  void HoldAppendsToThird() {
    holds = [](const RaftMessage& message) {
      return message.to.value == 3 && message.kind == kAppend;
    };
  }
  void HoldNothing() { holds = HoldsNothing; }
  static bool HoldsNothing(const RaftMessage&) { return false; }
  std::size_t HeldBytes() const {
    std::size_t bytes = 0;
    for (const std::string& message : held) {
      for (EntryReader entries({.bytes = message}); const auto entry = entries.Next();) {
        bytes += entry->data.size();
      }
    }
    return bytes;
  }

  TestNode first = Voter(1);
  TestNode second = Voter(2);
  TestNode third = Voter(3);
  const std::vector<TestNode*> nodes = {&first, &second, &third};
  Raft& leader = *first.raft;
  TestNode* stuck = nullptr;  // Neither writes nor applies.
  std::function<bool(const RaftMessage&)> holds = HoldsNothing;
  std::deque<std::string> held;
};

TEST_F(RaftTest, RefusesToStartWithACommitIndexBeyondTheLog) {
  const auto started =
      Raft::Start({.id = {1}}, {.hard = {.commit = {9}}, .applied = {1}}, first, first);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().context,
            "applied index 1 and commit index 9 do not fit a log from 2 to 2");
}

TEST_F(RaftTest, ThrottlesProposalsUntilTheyAreApplied) {
  EXPECT_EQ(leader.Propose(std::string(20 * kMessageBytes, 'x')), ProposalStatus::kAppended);
  EXPECT_EQ(leader.Propose("a"), ProposalStatus::kThrottled);
  Settle();
  EXPECT_EQ(leader.Propose("a"), ProposalStatus::kAppended);
  EXPECT_EQ(second.raft->Propose("a"), ProposalStatus::kNotLeader);
}

TEST_F(RaftTest, ReplicatesAnEntryAboveAllLimits) {
  Write(1, std::size_t{5} << 20);
  Tick(1);
  EXPECT_EQ(third.entries, first.entries);
}

TEST_F(RaftTest, FollowersCommitWithoutTheLeadersDiskButTheLeaderDoesNotApply) {
  stuck = &first;
  Write(1, 1);
  EXPECT_EQ(second.raft->applied(), LogIndex{3});
  EXPECT_EQ(leader.AppliableIndex(), LogIndex{2});
}

TEST_F(RaftTest, AFollowerWithAStuckDiskConfirmsReadsButAcknowledgesNothing) {
  stuck = &second;
  holds = [](const RaftMessage& message) { return message.to.value == 3; };
  Write(1, 1);
  leader.ReadIndex("r");
  Tick(2'000);
  EXPECT_EQ(first.reads.size(), 1U);
  EXPECT_EQ(leader.commit(), LogIndex{2});
  EXPECT_LE(second.raft->log().open_write().messages.size(), 1'024U);
  stuck = nullptr;
  Tick(1);
  EXPECT_EQ(leader.commit(), LogIndex{3});
}

TEST_F(RaftTest, ANodeWithAStalledDiskNeitherLeadsNorCampaigns) {
  leader.ReportDisk(true);
  leader.ReportDisk(true);
  Tick(40);
  EXPECT_EQ(Name(leader.state().role), "follower");
  leader.ReportDisk(false);
  Tick(1);
  EXPECT_EQ(Name(leader.state().role), "pre-candidate");
}

TEST_F(RaftTest, TheOnlyVoterServesReadsOnAStalledDisk) {
  TestNode alone = Voter(1, {{1}});
  alone.raft->Campaign();
  alone.Work();
  alone.Restart();
  ASSERT_EQ(alone.raft->commit(), LogIndex{1});
  alone.raft->Campaign();
  alone.BeginWrite();
  alone.FinishWrite();
  alone.raft->ReportDisk(true);
  alone.raft->ReadIndex("r");
  EXPECT_EQ(alone.reads.at(0).first, LogIndex{2}) << "not its stale commit index";
}

TEST_F(RaftTest, VoteRequestsWaitForTheCandidatesDisk) {
  stuck = &second;
  leader.TransferLeadership({2});
  Settle();
  EXPECT_EQ(second.raft->state().role, RaftRole::kCandidate);
  EXPECT_TRUE(leader.is_leader());
  stuck = nullptr;
  Settle();
  EXPECT_TRUE(second.raft->is_leader());
}

TEST_F(RaftTest, AnUnreadableEntryIsReplacedByASnapshotOnceThereIsOne) {
  HoldAppendsToThird();
  Write(2, 1);
  HoldNothing();
  first.is_readable = first.has_snapshot = false;
  Tick(10);
  EXPECT_EQ(third.raft->applied(), LogIndex{2});
  first.has_snapshot = true;
  Tick(10);
  EXPECT_EQ(third.flushed.index, LogIndex{4});
}

TEST_F(RaftTest, NoticesThatItsLogWasSetBack) {
  third.entries.clear();
  third.hard.commit = {1};
  third.Restart();
  Tick(1);
  EXPECT_TRUE(third.raft->has_log_regressed());
}

TEST_F(RaftTest, BoundsTheBytesInFlightToASlowFollower) {
  HoldAppendsToThird();
  Write(30, 3 * kMessageBytes);
  for (; !held.empty(); held.pop_front()) {
    EXPECT_LE(HeldBytes(), 9 * kMessageBytes);
    third.Step(held.front());
    Settle();
  }
  EXPECT_EQ(third.entries, first.entries);
}

TEST_F(RaftTest, ReadsDoNotMakeItSendMoreToALaggingFollower) {
  HoldAppendsToThird();
  Write(30, kMessageBytes);
  for (const std::size_t messages_max : {10U, 3U}) {  // Replicating, then probing.
    held.clear();
    for (int read = 0; read < 100; ++read) {
      leader.ReadIndex(Cat(read));
      read % 10 == 0 ? Tick(1) : Settle();
    }
    EXPECT_LE(held.size(), messages_max);
    EXPECT_LE(HeldBytes(), 3 * kMessageBytes);
    leader.ReportUnreachable({3});
  }
  EXPECT_EQ(first.reads.size(), 200U);
}

TEST_F(RaftTest, SendsALargeEntryOnceWhileHeartbeatsOvertakeIt) {
  HoldAppendsToThird();
  leader.ReportUnreachable({3});
  for (int i = 0; i < 10; ++i) {
    Write(1, i == 0 ? 100 * kMessageBytes : 1);
    Tick(7);
  }
  EXPECT_EQ(HeldBytes(), 100 * kMessageBytes);
  HoldNothing();  // All of them are lost.
  Tick(5);
  EXPECT_EQ(third.entries, first.entries);
}

TEST_F(RaftTest, RecoversFromTheLossOfAWholeWindow) {
  HoldAppendsToThird();
  Write(30, kMessageBytes);
  HoldNothing();
  Tick(1);
  EXPECT_EQ(third.entries, first.entries);
}

TEST_F(RaftTest, SendsNoSnapshotForEntriesThatAFollowerIsStillWriting) {
  stuck = &third;
  Write(12, 1);
  first.Compact(third.raft->log().LastIndex());
  Tick(50);
  stuck = nullptr;
  Tick(1);
  EXPECT_EQ(third.entries.size(), 13U);
}

TEST_F(RaftTest, BoundsTheRepliesThatWaitForTheDisk) {
  const ExpectedLimit limit(Limit::kRaftReplies);
  HoldAppendsToThird();
  Write(1, 10);
  for (int copy = 0; copy < 1'100; ++copy) {
    third.Step(held.at(0));
  }
  HoldNothing();
  Write(1, 10);
  Tick(1);
  EXPECT_EQ(third.raft->commit(), leader.commit());
}

TEST_F(RaftTest, BoundsTheReadsThatWait) {
  const ExpectedLimit limit(Limit::kRaftReads);
  for (int read = 0; read < 1'100; ++read) {
    leader.ReadIndex(Cat(read));
  }
  Settle();
  EXPECT_EQ(first.reads.size(), 1'024U);
}

TEST_F(RaftTest, CommitsOnlyWhatAnAppendHasCompared) {
  leader.Propose("never committed");
  first.Step(BytesOf(
      {.kind = kAppend, .from = {2}, .term = {3}, .log_term = {2}, .index = {2}, .commit = {3}}));
  EXPECT_EQ(leader.commit(), LogIndex{2});
}

TEST_F(RaftTest, ALeaderIgnoresImpossibleMessages) {
  for (const NodeId from : {NodeId{2}, NodeId{3}}) {
    first.Step(BytesOf({.kind = kAppendReply, .from = from, .term = {2}, .index = {99}}));
    first.Step(
        BytesOf({.kind = kHeartbeatReply, .from = from, .term = {2}, .context = "99999999"}));
    first.Step(BytesOf({.kind = kHeartbeat, .from = from, .term = {2}}));
  }
  leader.ReadIndex("r");
  first.Step(BytesOf(
      {.kind = kHeartbeatReply, .from = {2}, .term = {2}, .context = std::string(8, '\0')}));
  EXPECT_TRUE(leader.is_leader());
  EXPECT_EQ(leader.commit(), LogIndex{2});
  EXPECT_TRUE(first.reads.empty());
}

TEST_F(RaftTest, InstallsOnlyASnapshotThatListsIt) {
  const RaftMessage message{.kind = kSnapshot, .from = {1}, .term = {2}};
  StateSnapshot snapshot{{9}, {2}, {.voters = {{1}, {2}}}};
  third.Step(BytesOf(message, &snapshot));
  EXPECT_EQ(third.raft->log().last(), (LogPosition{{2}, {2}}));
  snapshot.membership.learners = {{3}};
  third.Step(BytesOf(message, &snapshot));
  EXPECT_EQ(third.raft->log().last(), (LogPosition{{2}, {9}}));
  EXPECT_EQ(third.raft->log().TermAt({2}), Term{}) << "hidden before the write has finished";
}

thread_local std::size_t allocations = 0;

TEST_F(RaftTest, AllocatesNothingForAMessage) {
  if (__sanitizer_install_malloc_and_free_hooks == nullptr) {
    GTEST_SKIP() << "only a sanitizer counts allocations";
  }
  __sanitizer_install_malloc_and_free_hooks(
      [](const volatile void*, std::size_t) { ++allocations; }, [](const volatile void*) {});
  for (int round = 0; round < 20; ++round) {
    second.reads.clear();
    allocations = 0;
    std::size_t messages = 0;
    leader.Tick();
    leader.Propose("inline");
    second.raft->ReadIndex("r");
    for (std::size_t turn = 0; turn < 18; ++turn) {
      TestNode& node = *nodes[turn % 3];
      node.entries.reserve(100);
      node.Store(node.raft->BeginWrite());
      node.raft->FinishWrite();
      for (const std::string& bytes : node.outbox) {
        nodes[DecodeRaftMessage(bytes).value().to.value - 1]->Step(bytes);
        ++messages;
      }
      node.outbox.clear();
    }
    ASSERT_EQ(second.reads.size(), 1U);
    // TestNode copies each message, and each node shares the entry's bytes between its copies. The
    // first rounds size the buffers.
    EXPECT_TRUE(round < 5 || allocations == messages + std::size(nodes))
        << allocations << " for " << messages << " in round " << round;
  }
}

}  // namespace
}  // namespace firn::raft_test
