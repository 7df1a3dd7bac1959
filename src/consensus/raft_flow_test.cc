// SPDX-License-Identifier: Apache-2.0
//
// How much a leader sends to a peer that comes back: bytes are counted, not time.
#include <gtest/gtest.h>

#include "consensus/raft_testing.h"

namespace firn::raft_flow_test {
namespace {

constexpr std::uint64_t kMegabyte = std::uint64_t{1} << 20;

// Three nodes, of which node 1 leads; node 3 was away while much was written.
class ReturningPeerTest : public testing::Test {
 protected:
  void WriteWithoutThird(int count, std::uint64_t entry_bytes) {
    cluster_.ElectFirst();
    cluster_.cut = {{3}};
    for (int i = 0; i < count; ++i) {
      ASSERT_TRUE(leader_.raft->Propose(std::string(entry_bytes, 'x')));
      cluster_.Settle();
    }
  }

  // Lets out what the leader has to say. Node 3 hears heartbeats at once; entries are counted, and
  // kept as if its disk was slow.
  void Pass() {
    for (RaftMessage& message : leader_.Work()) {
      if (message.to == NodeId{3} && message.kind == RaftMessageKind::kAppend) {
        bytes_ += message.bytes.size();
        unread_.push_back(std::move(message));
      } else if (message.to == NodeId{3}) {
        Hear(message);
      }
    }
  }
  void Hear(const RaftMessage& message) {
    TestRaftNode& third = cluster_.node(3);
    third.raft->Step(message.bytes).value();
    for (const RaftMessage& answer : third.Work()) {
      leader_.raft->Step(answer.bytes).value();
    }
  }

  TestRaftCluster cluster_{3};
  TestRaftNode& leader_ = cluster_.node(1);
  std::deque<RaftMessage> unread_;
  std::uint64_t bytes_ = 0;
};

TEST_F(ReturningPeerTest, IsNotSentMoreWithEveryRead) {
  WriteWithoutThird(40, kMegabyte);
  leader_.reads.clear();
  for (int round = 0; round < 300; ++round) {
    leader_.raft->ReadIndex("read " + std::to_string(round));
    Pass();
    Pass();
    if (round % 10 == 0) {
      leader_.raft->Tick();
    }
  }
  EXPECT_EQ(leader_.reads.size(), 300u) << "node 2 is silent here: node 3 alone confirms reads";
  EXPECT_LE(bytes_, 20 * kMegabyte);
}

TEST_F(ReturningPeerTest, HasABoundedNumberOfBytesOnTheirWay) {
  WriteWithoutThird(30, 3 * kMegabyte);
  leader_.raft->ReportUnreachable({3});
  const LogIndex last = leader_.storage.LastIndex();
  std::uint64_t unread_max = 0;
  for (int round = 0; round < 500 && cluster_.node(3).storage.LastIndex() < last; ++round) {
    leader_.raft->Tick();
    Pass();
    std::uint64_t unread = 0;
    for (const RaftMessage& message : unread_) {
      unread += message.bytes.size();
    }
    unread_max = std::max(unread_max, unread);
    if (!unread_.empty()) {
      const RaftMessage next = std::move(unread_.front());
      unread_.pop_front();
      Hear(next);
    }
  }
  EXPECT_EQ(cluster_.node(3).storage.LastIndex(), last);
  EXPECT_LE(unread_max, 13 * kMegabyte) << "eight, and what was begun below that";
}

TEST_F(ReturningPeerTest, CatchesUpThoughAWholeWindowWasLost) {
  WriteWithoutThird(30, kMegabyte);
  const LogIndex last = leader_.storage.LastIndex();
  for (int round = 0; round < 40; ++round) {
    leader_.raft->Tick();
    Pass();
  }
  cluster_.cut.clear();
  cluster_.Tick(40);
  EXPECT_EQ(cluster_.node(3).storage.LastIndex(), last);
}

// Its disk is full, and the leader has trimmed its log meanwhile.
TEST_F(ReturningPeerTest, IsSentNoSnapshotInPlaceOfWhatItHas) {
  cluster_.ElectFirst();
  cluster_.cut = {{3}};  // Nothing reaches it but through this test.
  const auto pass = [&] {
    for (RaftMessage& message : leader_.Work()) {
      EXPECT_NE(message.kind, RaftMessageKind::kSnapshot);
      if (message.to == NodeId{3} && message.kind == RaftMessageKind::kAppend) {
        unread_.push_back(std::move(message));
      } else if (message.to == NodeId{3}) {
        Hear(message);
      } else {
        cluster_.node(2).raft->Step(message.bytes).value();
        for (const RaftMessage& answer : cluster_.node(2).Work()) {
          leader_.raft->Step(answer.bytes).value();
        }
      }
    }
  };
  for (int i = 0; i < 12; ++i) {  // More than may be on their way.
    ASSERT_TRUE(leader_.raft->Propose("entry"));
    pass();
    pass();
  }
  const LogIndex last = leader_.storage.LastIndex();
  const LogIndex sent{last.value - 4};
  leader_.storage.Compact({.index = sent,
                           .term = leader_.storage.TermAt(sent),
                           .membership = leader_.storage.InitialMembership(),
                           .data = {}});
  for (int round = 0; round < 100; ++round) {
    leader_.raft->Tick();
    pass();
  }
  for (; !unread_.empty(); unread_.pop_front()) {
    Hear(unread_.front());
    pass();
  }
  EXPECT_EQ(cluster_.node(3).storage.LastIndex(), last);
}

}  // namespace
}  // namespace firn::raft_flow_test
