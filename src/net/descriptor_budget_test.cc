// SPDX-License-Identifier: Apache-2.0
#include "net/descriptor_budget.h"

#include <gtest/gtest.h>

namespace firn::net::descriptor_budget_test {
namespace {

std::size_t Drain(DescriptorPool& pool) {
  std::size_t count = 0;
  while (pool.TryAcquire()) {
    ++count;
  }
  return count;
}

TEST(DescriptorBudget, PortsAndPeersTogetherLeaveHalfToStorageAndEachPortHasItsOwn) {
  for (const std::size_t limit : {128U, 256U, 1'024U, 4'096U, 65'536U}) {
    for (std::size_t ports = 1; ports <= 5; ++ports) {
      const DescriptorBudget budget(limit, ports);
      std::size_t taken = budget.for_peers();
      for (std::size_t i = 0; i < ports; ++i) {
        const PortDescriptors port = budget.ForPortWithSpares();
        const std::size_t own = Drain(*port.own);
        const std::size_t spare = Drain(*port.spare);
        EXPECT_TRUE(own > 0 && spare > 0) << limit;
        taken += own + spare + Drain(*port.common);
      }
      EXPECT_LT(taken, limit / 2);
    }
  }
}

TEST(DescriptorBudget, HasTheDocumentedSizes) {
  EXPECT_EQ(DescriptorBudget(1'024, 3).port_capacity(), 276U);
  EXPECT_GE(DescriptorBudget(4'096, 3).port_capacity(), 1'000U);
  EXPECT_GE(DescriptorBudget(32'768, 3).port_capacity(), 1'000U + 10'064U + 512U);
}

}  // namespace
}  // namespace firn::net::descriptor_budget_test
