// SPDX-License-Identifier: Apache-2.0
#include "env/log_buffer.h"

#include <gtest/gtest.h>

namespace firn::posix {
namespace {

TEST(LogBuffer, PassesItsPagesToOneSuccessor) {
  {
    LogBuffer first;
    first.Reserve(1);
    *first.data() = 'x';
  }
  LogBuffer second;
  second.Reserve(500'000);
  EXPECT_EQ(*second.data(), 'x');
  LogBuffer third;
  third.Reserve(1);
  EXPECT_EQ(*third.data(), '\0');
}

}  // namespace
}  // namespace firn::posix
