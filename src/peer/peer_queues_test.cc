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
  const auto wakes = [&](NodeId peer) {
    return queues.Add({peer, SendClass::kEntries, std::string(20, 'x')}).is_first_loss;
  };
  EXPECT_FALSE(wakes({1}));
  EXPECT_FALSE(wakes({2}));
  EXPECT_TRUE(wakes({1}));
  EXPECT_FALSE(wakes({1}));
  EXPECT_FALSE(wakes({2}));
  EXPECT_EQ(queues.TakeLosses(), (std::set{NodeId{1}, NodeId{2}}));
  EXPECT_TRUE(queues.TakeLosses().empty());
  EXPECT_TRUE(wakes({2}));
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
  EXPECT_EQ(queues.TakeLosses(), std::set{NodeId{1}});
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
