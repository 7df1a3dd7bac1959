// SPDX-License-Identifier: Apache-2.0
#include "peer/send_queue.h"

#include <gtest/gtest.h>

#include <utility>

namespace firn::send_queue_test {
namespace {

using Frames = std::deque<std::string>;

constexpr SendQueueLimits kLimits{.urgent_bytes_max = 10, .bulk_bytes_max = 4};

TEST(SendQueue, DequeuesTheRequestedClassesByPriority) {
  SendQueue queue(kLimits);
  EXPECT_TRUE(queue.Push(SendClass::kBulk, "b1"));
  EXPECT_TRUE(queue.Push(SendClass::kEntries, "e1"));
  EXPECT_TRUE(queue.Push(SendClass::kControl, "c1"));
  EXPECT_TRUE(queue.Push(SendClass::kEntries, "e2"));
  SendQueue copy = queue;
  Frames frames;
  EXPECT_EQ(queue.Take({}, 100, frames), 8u);
  EXPECT_EQ(std::exchange(frames, {}), (Frames{"c1", "e1", "e2", "b1"}));
  queue = copy;
  queue.Take({.last = SendClass::kControl}, 100, frames);
  EXPECT_EQ(std::exchange(frames, {}), (Frames{"c1"}));
  copy.Take({.first = SendClass::kEntries}, 100, frames);
  EXPECT_EQ(frames, (Frames{"e1", "e2", "b1"}));
}

TEST(SendQueue, RelayedCallsNeitherDelayNorCrowdOutForwardedCommands) {
  SendQueue queue(kLimits);
  EXPECT_TRUE(queue.Push(SendClass::kRelayed, "r123"));
  EXPECT_TRUE(queue.Push(SendClass::kRelayed, "r2"));
  EXPECT_FALSE(queue.Push(SendClass::kRelayed, "r3"));
  EXPECT_TRUE(queue.Push(SendClass::kBulk, "b1"));
  Frames frames;
  queue.Take({}, 100, frames);
  EXPECT_EQ(frames, (Frames{"b1", "r123", "r2"}));
}

TEST(SendQueue, DequeuesInBatches) {
  SendQueue queue(kLimits);
  for (const char* frame : {"aa", "bb", "cc"}) {
    EXPECT_TRUE(queue.Push(SendClass::kEntries, frame));
  }
  Frames frames;
  EXPECT_EQ(queue.Take({}, 3, frames), 4u);
  EXPECT_EQ(queue.Take({}, 0, frames), 0u);
  EXPECT_EQ(frames, (Frames{"aa", "bb"}));
  EXPECT_EQ(queue.Clear(), 1u);
}

TEST(SendQueue, LimitsEachClassSeparately) {
  SendQueue queue(kLimits);
  for (const SendClass each : {SendClass::kBulk, SendClass::kEntries, SendClass::kControl}) {
    EXPECT_TRUE(queue.Push(each, each == SendClass::kBulk ? "1234" : "1234567890"));
    EXPECT_TRUE(queue.Push(each, "outside the limit"));
    EXPECT_FALSE(queue.Push(each, "1"));
  }
  EXPECT_EQ(queue.Clear(), 6u);
  EXPECT_TRUE(queue.Push(SendClass::kBulk, "5"));
}

TEST(SendQueue, HoldsOneOversizedFrameAmongSmallOnes) {
  SendQueue queue(kLimits);
  const std::string large(1000, 'x');
  for (int round = 0; round < 3; ++round) {
    EXPECT_TRUE(queue.Push(SendClass::kBulk, "12"));
    EXPECT_TRUE(queue.Push(SendClass::kBulk, large));
    EXPECT_TRUE(queue.Push(SendClass::kBulk, "34"));
    EXPECT_FALSE(queue.Push(SendClass::kBulk, "5"));
    Frames frames;
    queue.Take({}, 1, frames);
    EXPECT_FALSE(queue.Push(SendClass::kBulk, large));
    queue.Take({}, SIZE_MAX, frames);
    EXPECT_EQ(frames, (Frames{"12", large, "34"}));
  }
}

}  // namespace

}  // namespace firn::send_queue_test
