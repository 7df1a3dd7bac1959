// SPDX-License-Identifier: Apache-2.0
#include "replica/adaptive_batcher.h"

#include <gtest/gtest.h>

namespace firn::adaptive_batcher_test {
namespace {

TEST(AdaptiveBatcher, SingleRequestNeverWaits) {
  for (const bool delays_when_idle : {false, true}) {
    AdaptiveBatcher batcher(delays_when_idle);
    for (int i = 0; i < 10; ++i) {
      EXPECT_TRUE(batcher.IsDue(1, 0));
      batcher.RecordBatch(1);
    }
    EXPECT_FALSE(batcher.IsDue(0, 0));
  }
}

TEST(AdaptiveBatcher, BatchWaitsUntilItMatchesTheRequestsInFlight) {
  const AdaptiveBatcher batcher(true);
  EXPECT_FALSE(batcher.IsDue(4, 5));
  EXPECT_EQ(batcher.Missing(4, 5), 0U) << "it waits for those under way";
  EXPECT_TRUE(batcher.IsDue(5, 5));
}

TEST(AdaptiveBatcher, WaitsForMostOfTheRecentBatchSize) {
  AdaptiveBatcher batcher(true);
  batcher.RecordBatch(100);
  EXPECT_FALSE(batcher.IsDue(74, 0));
  EXPECT_EQ(batcher.Missing(74, 0), 1U);
  EXPECT_EQ(batcher.Missing(0, 0), 0U);
  EXPECT_TRUE(batcher.IsDue(75, 0));
  batcher.End();
  EXPECT_TRUE(batcher.IsDue(1, 0));
}

TEST(AdaptiveBatcher, ExpectedSizeDecaysWithSmallBatches) {
  AdaptiveBatcher batcher(true);
  batcher.RecordBatch(1'000);
  int groups = 0;
  for (; !batcher.IsDue(1, 0); ++groups) {
    batcher.RecordBatch(1);
  }
  EXPECT_LT(groups, 60);
}

}  // namespace
}  // namespace firn::adaptive_batcher_test
