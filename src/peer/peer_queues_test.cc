// SPDX-License-Identifier: Apache-2.0
#include "peer/peer_queues.h"

#include <gtest/gtest.h>

namespace firn::peer_queues_test {
namespace {

using Frames = std::deque<std::string>;
using Pushed = PeerQueues::Pushed;

constexpr SendQueueLimits kLimits{.urgent_bytes_max = 10, .bulk_bytes_max = 4};

TEST(PeerQueues, CoalesceWakeups) {
  PeerQueues queues(kLimits);
  queues.SetMembers({{1}, {2}, {3}});
  EXPECT_TRUE(queues.Add({{1}, SendClass::kEntries, "a"}).is_first);
  EXPECT_FALSE(queues.Add({{2}, SendClass::kEntries, "b"}).is_first);
  const auto touched = queues.TakeTouched();
  ASSERT_EQ(touched.size(), 2u);
  EXPECT_EQ(touched[0].peer, NodeId{1});
  EXPECT_EQ(touched[1].peer, NodeId{2});
  EXPECT_TRUE(queues.TakeTouched().empty());
  EXPECT_TRUE(queues.Add({{2}, SendClass::kEntries, "c"}).is_first);
}

TEST(PeerQueues, ReportDroppedRaftMessages) {
  PeerQueues queues(kLimits);
  queues.SetMembers({{1}, {2}});
  for (const std::uint64_t peer : {1u, 2u}) {
    queues.Add({{peer}, peer == 1 ? SendClass::kEntries : SendClass::kBulk, std::string(20, 'x')});
    const auto second = queues.Add(
        {{peer}, peer == 1 ? SendClass::kEntries : SendClass::kBulk, std::string(20, 'y')});
    EXPECT_EQ(second.pushed, Pushed::kFull);
  }
  const auto touched = queues.TakeTouched();
  ASSERT_EQ(touched.size(), 2u);
  EXPECT_TRUE(touched[0].has_lost);
  EXPECT_FALSE(touched[1].has_lost);
}

TEST(PeerQueues, RejectUnknownPeers) {
  PeerQueues queues(kLimits);
  EXPECT_EQ(queues.Add({{1}, SendClass::kEntries, "a"}).pushed, Pushed::kUnknownPeer);
  queues.SetMembers({{1}, {2}});
  EXPECT_EQ(queues.Add({{1}, SendClass::kEntries, "a"}).pushed, Pushed::kTaken);
  EXPECT_EQ(queues.Add({{2}, SendClass::kEntries, "b"}).pushed, Pushed::kTaken);
  queues.SetMembers({{2}});
  Frames frames;
  queues.Take({1}, {}, 100, frames);
  queues.Take({2}, {}, 100, frames);
  EXPECT_EQ(frames, (Frames{"b"}));
  EXPECT_EQ(queues.Clear({1}), 0u);
}

TEST(PeerQueues, KeepNonMembersWhileTheyAreKnown) {
  PeerQueues queues(kLimits);
  queues.SetLinked({{7}, {8}});
  queues.SetMembers({{1}, {8}});
  EXPECT_EQ(queues.Add({{7}, SendClass::kEntries, "a"}).pushed, Pushed::kTaken);
  EXPECT_EQ(queues.Add({{8}, SendClass::kEntries, "b"}).pushed, Pushed::kTaken);
  queues.SetLinked({});
  EXPECT_EQ(queues.Add({{7}, SendClass::kEntries, "a"}).pushed, Pushed::kUnknownPeer);
  Frames frames;
  queues.Take({8}, {}, 100, frames);
  EXPECT_EQ(frames, (Frames{"b"}));
}

}  // namespace

}  // namespace firn::peer_queues_test
