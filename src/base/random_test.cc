// SPDX-License-Identifier: Apache-2.0
#include "base/random.h"

#include <gtest/gtest.h>

namespace firn::random_test {
namespace {

TEST(Random, SameSeedSameNumbers) {
  Random a(7);
  Random b(7);
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(a.Next(), b.Next());
    ASSERT_LT(a.Below(10), 10u);
    b.Below(10);
  }
}

}  // namespace

}  // namespace firn::random_test
