// SPDX-License-Identifier: Apache-2.0
#include "base/key_head.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "base/random.h"

namespace firn::key_head_test {
namespace {

TEST(KeyHead, PreservesKeyOrderExceptForTies) {
  EXPECT_EQ(KeyHead("a"), KeyHead(std::string_view("a\0", 2)));
  EXPECT_LT(KeyHead("a"), KeyHead("b"));
  EXPECT_LT(KeyHead("\x7F"), KeyHead("\x80"));
  EXPECT_EQ(KeyHead("prefix12345678", 6), KeyHead("12345678zzz"));
  EXPECT_EQ(CommonPrefix("user:000123", "user:000456"), 8u);
  EXPECT_EQ(CommonPrefix("abc", "abc"), 3u);
}

TEST(KeyHead, SearchMatchesLowerBoundAtEveryLength) {
  Random random(1);
  std::vector<std::uint64_t> heads;
  while (heads.size() < 70) {
    for (std::uint64_t wanted = 0; wanted < 50; ++wanted) {
      const auto expected = std::ranges::lower_bound(heads, wanted) - heads.begin();
      ASSERT_EQ(LowerHead(heads, wanted), expected) << heads.size() << " heads, " << wanted;
    }
    heads.push_back(random.Below(50));
    std::ranges::sort(heads);
  }
}

}  // namespace

}  // namespace firn::key_head_test
