// SPDX-License-Identifier: Apache-2.0
#include "base/backoff.h"

#include <gtest/gtest.h>

#include <set>

#include "base/random.h"

namespace firn {
namespace {

using namespace std::chrono_literals;

TEST(ExponentialBackoff, DoublesUpToItsLimit) {
  const ExponentialBackoff backoff{20ms, 100ms};
  std::chrono::milliseconds delay{0};
  int retries = 0;
  for (const auto expected : {20ms, 40ms, 80ms, 100ms, 100ms}) {
    delay = backoff.Next(delay);
    EXPECT_EQ(delay, expected);
    EXPECT_EQ(backoff.Delay(retries++), expected);
  }
}

TEST(ExponentialBackoff, AcceptsExtremeLimits) {
  constexpr auto kMax = std::chrono::milliseconds::max();
  EXPECT_EQ((ExponentialBackoff{3ms, kMax}.Delay(kMax.count())), kMax);
  EXPECT_EQ((ExponentialBackoff{0ms, kMax}.Delay(kMax.count())), 0ms);
  EXPECT_EQ((ExponentialBackoff{20ms, 5ms}.Delay(0)), 5ms);
}

TEST(Jitter, CoversItsWholeRange) {
  Random random(1);
  std::set<std::int64_t> full;
  std::set<std::int64_t> equal;
  for (int i = 0; i < 200; ++i) {
    full.insert(FullJitter(4ms, random).count());
    equal.insert(EqualJitter(4ms, random).count());
  }
  EXPECT_EQ(full, (std::set<std::int64_t>{0, 1, 2, 3, 4}));
  EXPECT_EQ(equal, (std::set<std::int64_t>{2, 3, 4}));
  EXPECT_EQ(FullJitter(-1ms, random), 0ms);
}

}  // namespace
}  // namespace firn
