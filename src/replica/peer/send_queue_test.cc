// SPDX-License-Identifier: Apache-2.0
#include "replica/peer/send_queue.h"

#include <gtest/gtest.h>

namespace firn::send_queue_test {
namespace {

using Frames = std::deque<std::string>;

constexpr SendQueueLimits kLimits{.urgent_bytes_max = 10, .bulk_bytes_max = 4};

TEST(SendQueue, LetsUrgentFramesGoFirst) {
  SendQueue queue(kLimits);
  EXPECT_TRUE(queue.Push(SendClass::kBulk, "b1"));
  EXPECT_TRUE(queue.Push(SendClass::kUrgent, "u1"));
  EXPECT_TRUE(queue.Push(SendClass::kUrgent, "u2"));
  Frames frames;
  EXPECT_EQ(queue.Take(100, frames), 6u);
  EXPECT_EQ(frames, (Frames{"u1", "u2", "b1"}));
  EXPECT_TRUE(queue.empty());
}

TEST(SendQueue, DequeuesInBatches) {
  SendQueue queue(kLimits);
  for (const char* frame : {"aa", "bb", "cc"}) {
    EXPECT_TRUE(queue.Push(SendClass::kUrgent, frame));
  }
  Frames frames;
  EXPECT_EQ(queue.Take(3, frames), 4u);
  EXPECT_EQ(queue.bytes(), 2u);
  EXPECT_EQ(queue.Take(0, frames), 0u);
  EXPECT_EQ(frames, (Frames{"aa", "bb"}));
}

TEST(SendQueue, LimitsEachClassSeparately) {
  SendQueue queue(kLimits);
  EXPECT_TRUE(queue.Push(SendClass::kBulk, "1234"));
  EXPECT_FALSE(queue.Push(SendClass::kBulk, "5"));
  EXPECT_TRUE(queue.Push(SendClass::kUrgent, "1234567890"));
  EXPECT_FALSE(queue.Push(SendClass::kUrgent, "1"));
  EXPECT_EQ(queue.Clear(), 2u);
  EXPECT_EQ(queue.bytes(), 0u);
  EXPECT_TRUE(queue.Push(SendClass::kBulk, "5"));
}

TEST(SendQueue, AcceptsAnOversizedFrameWhenEmpty) {
  SendQueue queue(kLimits);
  EXPECT_TRUE(queue.Push(SendClass::kUrgent, std::string(1000, 'x')));
  EXPECT_FALSE(queue.Push(SendClass::kUrgent, "y"));
}

TEST(SendQueue, PrioritizesRaftOverBulkData) {
  EXPECT_EQ(ClassOf(PeerMessageKind::kRaft), SendClass::kUrgent);
  EXPECT_EQ(ClassOf(PeerMessageKind::kInstalled), SendClass::kUrgent);
  EXPECT_EQ(ClassOf(PeerMessageKind::kForward), SendClass::kBulk);
  EXPECT_EQ(ClassOf(PeerMessageKind::kChunk), SendClass::kBulk);
}

}  // namespace

}  // namespace firn::send_queue_test
