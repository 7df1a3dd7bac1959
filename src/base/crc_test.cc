// SPDX-License-Identifier: Apache-2.0
#include "base/crc.h"

#include <gtest/gtest.h>

#include <string>

#include "base/random.h"

namespace firn::crc_test {
namespace {

TEST(Crc32c, MatchesThePublishedVectors) {
  EXPECT_EQ(Crc32c("123456789"), 0xE3069283u);
  EXPECT_EQ(Crc32c(std::string(32, '\0')), 0x8A9136AAu);
  EXPECT_EQ(Crc32("123456789"), 0xCBF43926u);
}

TEST(Crc32c, InstructionAndTableAgreeAtEveryLengthAndSeed) {
  Random random(1);
  std::string bytes;
  for (int length = 0; length < 2500; ++length) {  // Long enough to reach the striped path.
    const auto seed = static_cast<std::uint32_t>(random.Next());
    ASSERT_EQ(Crc32c(bytes, seed), Crc32cPortable(bytes, seed)) << length;
    bytes.push_back(static_cast<char>(random.Next()));
  }
}

TEST(Crc32c, ContinuesFromASeed) {
  EXPECT_EQ(Crc32c("456789", Crc32c("123")), Crc32c("123456789"));
}

}  // namespace

}  // namespace firn::crc_test
