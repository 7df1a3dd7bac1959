// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "firn/result.h"

namespace firn::result_test {
namespace {

TEST(Result, CarriesEitherAValueOrAnError) {
  const Result<int> good = 5;
  const Result<int> bad = Error{ErrorCode::kIo, "disk on fire"};
  EXPECT_EQ(*good, 5);
  EXPECT_EQ(bad.error().Describe(), "i/o error: disk on fire");
  EXPECT_DEATH(bad.value(), "disk on fire");
}

}  // namespace

}  // namespace firn::result_test
