// SPDX-License-Identifier: Apache-2.0
#include "db/version/key_scale.h"

#include <gtest/gtest.h>

namespace firn::key_scale_test {
namespace {

double WidthOfFirst(const std::vector<KeyScale::Range>& ranges) {
  const KeyScale::Span span = KeyScale(ranges).SpanOf(ranges[0].first, ranges[0].last);
  return span.right - span.left;
}

TEST(KeyScale, TableWithAlmostAllEntriesFillsTheAxis) {
  EXPECT_DOUBLE_EQ(WidthOfFirst({{"k000", "k998", 999}, {"z", "z", 1}}), 0.999);
  EXPECT_DOUBLE_EQ(WidthOfFirst({{"z", "z", 1}, {"k000", "k998", 999}}), 0.001);
}

TEST(KeyScale, SparseTableIsAsWideAsTheKeysItCovers) {
  const KeyScale::Range all{"k00000", "k99999", 100'000};
  EXPECT_NEAR(WidthOfFirst({{"k00000", "k99900", 2}, all}), 0.999, 1e-4);
  EXPECT_NEAR(WidthOfFirst({{"k49950", "k50050", 2}, all}), 0.001, 1e-4);
  EXPECT_NEAR(WidthOfFirst({{"k10000", "k19999", 2}, all}), 0.1, 1e-4);
}

TEST(KeyScale, InterpolatesHexadecimalAndBinaryKeys) {
  EXPECT_NEAR(WidthOfFirst({{"8000", "bfff", 2}, {"0000", "ffff", 60'000}}), 0.25, 0.01);
  EXPECT_NEAR(WidthOfFirst({{"\x80", "\xc0", 2}, {"\x01", "\xff", 60'000}}), 0.25, 0.01);
}

TEST(KeyScale, UnusedKeysBetweenPrefixesTakeLittleRoom) {
  EXPECT_NEAR(WidthOfFirst({{"a/0", "a/9", 900}, {"z/0", "z/9", 100}, {"a/0", "z/9", 500}}), 0.9,
              0.04);
}

TEST(KeyScale, HandlesDegenerateRanges) {
  EXPECT_EQ(WidthOfFirst({{"", "", 0}}), 0);
  EXPECT_EQ(WidthOfFirst({{"a", "a", 5}}), 1);
  EXPECT_EQ(WidthOfFirst({{"z", "a", 5}}), 1);
  EXPECT_EQ(WidthOfFirst({{"a", "a00", 5}, {"a0", "a0", 0}}), 1);
}

TEST(KeyScale, InternalRowsDoNotStretchTheAxis) {
  const KeyScale::Range all{"k00000", "\xff\xff\xff\xffs1", 100'000};
  EXPECT_NEAR(WidthOfFirst({{"k90000", "\xff\xff\xff\xffs2", 2}, all}), 0.1, 1e-4);
  EXPECT_NEAR(WidthOfFirst({{"k00100", "\xff\xff\xff\xffs2", 2}, all}), 0.999, 1e-4);
}

}  // namespace
}  // namespace firn::key_scale_test
