// SPDX-License-Identifier: Apache-2.0
#include "replica/adaptive_batcher.h"

#include <gtest/gtest.h>

namespace firn::adaptive_batcher_test {
namespace {

TEST(AdaptiveBatcher, SingleRequestNeverWaits) {
  AdaptiveBatcher batcher;
  for (const std::size_t previous : {1U, 4U, 1'000U}) {
    batcher.RecordBatch(previous);
    EXPECT_TRUE(batcher.IsDue(1, 0));
  }
  EXPECT_FALSE(batcher.IsDue(0, 0));
}

TEST(AdaptiveBatcher, BatchWaitsUntilItMatchesTheRequestsInFlight) {
  const AdaptiveBatcher batcher;
  EXPECT_FALSE(batcher.IsDue(4, 5));
  EXPECT_TRUE(batcher.IsDue(5, 5));
}

TEST(AdaptiveBatcher, WaitsForMostOfTheRecentBatchSize) {
  AdaptiveBatcher batcher;
  batcher.RecordBatch(100);
  EXPECT_FALSE(batcher.IsDue(74, 1));
  EXPECT_TRUE(batcher.IsDue(75, 1));
  batcher.End();
  EXPECT_TRUE(batcher.IsDue(1, 1));
}

TEST(AdaptiveBatcher, ExpectedSizeDecaysWithSmallBatches) {
  AdaptiveBatcher batcher;
  batcher.RecordBatch(1'000);
  int groups = 0;
  for (; !batcher.IsDue(1, 1); ++groups) {
    batcher.RecordBatch(1);
  }
  EXPECT_LT(groups, 60);
}

}  // namespace
}  // namespace firn::adaptive_batcher_test
