// SPDX-License-Identifier: Apache-2.0
#include "rpc/request_budget.h"

#include <gtest/gtest.h>

#include <thread>

#include "base/random.h"

namespace firn::rpc::request_budget_test {
namespace {

constexpr std::size_t kSpareMax = 100'000;

TEST(LoopBudget, CountsEveryChargeAndAtMostItsSpareMore) {
  RequestBudget total{1 << 30};
  {
    LoopBudget loop(total, kSpareMax);
    const auto churn = [&](std::uint64_t seed) {
      Random random(seed);
      for (int i = 0; i < 20'000; ++i) {
        const std::size_t bytes = random.Next() % (2 * kSpareMax);
        loop.Charge(bytes);
        const std::size_t used = total.used;
        ASSERT_TRUE(used >= bytes && used < total.limit) << used;
        loop.Release(bytes);
      }
    };
    std::thread worker(churn, 1);
    churn(2);
    worker.join();
    EXPECT_LE(total.used, kSpareMax);
  }
  EXPECT_EQ(total.used, 0U);
}

}  // namespace
}  // namespace firn::rpc::request_budget_test
