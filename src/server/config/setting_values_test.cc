// SPDX-License-Identifier: Apache-2.0
#include "server/config/setting_values.h"

#include <gtest/gtest.h>

namespace firn::server::setting_values_test {
namespace {

TEST(SettingValues, RejectsMalformedAndOutOfRangeValues) {
  EXPECT_EQ(ParseBytes("17KiB").value(), std::size_t{17} << 10);
  EXPECT_FALSE(ParseBytes("99999999999GiB").has_value());
  EXPECT_FALSE(ParseBytes("-1").has_value());
  EXPECT_FALSE(ParseBytes("").has_value());
  EXPECT_EQ(ParseTime("5m").value(), std::chrono::minutes(5));
  EXPECT_EQ(ParseTime("1h").value(), std::chrono::hours(1));
  EXPECT_FALSE(ParseTime("5").has_value());
  EXPECT_FALSE(ParseCount("11", 10).has_value());
  EXPECT_TRUE(CheckAddress("[::1]:0").has_value());
  EXPECT_FALSE(CheckAddress("::1:0").has_value());
}

}  // namespace

}  // namespace firn::server::setting_values_test
