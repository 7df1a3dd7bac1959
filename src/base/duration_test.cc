// SPDX-License-Identifier: Apache-2.0
#include "base/duration.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <utility>

namespace firn::duration_test {
namespace {

using enum DurationSyntax;
using std::chrono::milliseconds;

void ExpectValues(DurationSyntax syntax,
                  std::initializer_list<std::pair<const char*, std::int64_t>> cases) {
  for (const auto& [text, count] : cases) {
    EXPECT_EQ(ParseDuration(text, syntax).value_or(milliseconds(-1)).count(), count) << text;
  }
}

void ExpectRejected(DurationSyntax syntax, std::initializer_list<const char*> texts) {
  for (const char* text : texts) {
    EXPECT_FALSE(ParseDuration(text, syntax).has_value()) << text;
  }
}

TEST(Duration, HasOneGrammarOutsideOfEtcdsFlags) {
  for (const DurationSyntax syntax : {kStandard, kSeconds}) {
    ExpectValues(syntax, {{"0s", 0},
                          {"250ms", 250},
                          {"010s", 10'000},
                          {"5m", 300'000},
                          {"1h30m", 5'400'000},
                          {"30m1h", 5'400'000},
                          {"1.5h", 5'400'000},
                          {"1 hour 30 mins", 5'400'000},
                          {"7d", 604'800'000},
                          {"1w", 604'800'000},
                          {"1d12h", 129'600'000},
                          {"1e1d", 864'000'000},
                          {"2999µs", 2},
                          {"1ns", 1}});
    ExpectRejected(syntax, {"", "s", " 5m", "-1s", "+1s", "2s-1s", "1h30", "1M", "1mss", "1hs",
                            "1 month", "1y", "1,000s", "1 000s", "1..5s", "1e308w"});
  }
  ExpectRejected(kStandard, {"0", "10"});
  ExpectValues(kStandard, {{"1h1d", 90'000'000}});
}

TEST(Duration, DecimalFractionsAreExact) {
  for (std::int64_t count = 1000; count < 10'000; ++count) {
    const std::string number = std::to_string(count).insert(1, ".");
    ASSERT_EQ(ParseDuration(number + "s"), milliseconds(count));
    ASSERT_EQ(ParseDuration(number + "d"), milliseconds(count * 86'400));
  }
}

TEST(Duration, WholeNumbersAreExactUpToOverflow) {
  ExpectValues(kStandard, {{"9007199254740993ms", 9'007'199'254'740'993},
                           {"9223372036854775807ms", INT64_MAX},
                           {"2562047788015h", 9'223'372'036'854'000'000}});
  ExpectRejected(kStandard, {"9223372036854775808ms", "2562047788016h", "18446744073709551616ms"});
}

// etcd's flags and the lifetime of a JWT.
TEST(Duration, ParsesGoSyntax) {
  ExpectValues(kGo, {{"", 0},
                     {"0", 0},
                     {"-0s", 0},
                     {"500ms", 500},
                     {"90s", 90'000},
                     {"1.5s", 1'500},
                     {".5m", 30'000},
                     {"1.h", 3'600'000},
                     {"1h30m0s", 5'400'000},
                     {"1m0.5s", 60'500},
                     {"1ms1m", 60'001},
                     {"5000000000ns", 5'000},
                     {"2999us", 2},
                     {"2000µs", 2},
                     {"0.5ms0.5ms", 1}});
  ExpectRejected(
      kGo, {"5", "00", "s", ".s", "1d", "1h30", "1h 30m", "-1s", "2s-1s", "+1s", "1e3s", "1hh",
            "1w", "1hour", "infs", "nans", "9223372036854775808ms", "99999999999999999999h"});
}

// The script of `firn demo`.
TEST(Duration, ParsesSeconds) {
  ExpectValues(kSeconds, {{"0", 0}, {"3", 3'000}, {"2.5", 2'500}, {"1e2", 100'000}, {".0019", 1}});
  ExpectRejected(kSeconds, {"", "-1", "-.0001", "soon", "nan", "inf", "1e16", "1e999"});
}

TEST(Duration, AcceptsTheMaximumButNoMore) {
  const milliseconds max = std::chrono::hours(1);
  EXPECT_EQ(ParseDuration("60m", kStandard, max), max);
  EXPECT_EQ(ParseDuration("59m60s", kGo, max), max);
  EXPECT_EQ(ParseDuration("3600", kSeconds, max), max);
  EXPECT_FALSE(ParseDuration("3600001ms", kStandard, max).has_value());
  EXPECT_FALSE(ParseDuration("1h1ms", kGo, max).has_value());
  EXPECT_FALSE(ParseDuration("3600.01", kSeconds, max).has_value());
}

TEST(Duration, FormatsWithTheLargestExactUnit) {
  for (const char* text : {"0ms", "1ms", "1500ms", "90s", "61m", "48h", "9223372036854775807ms"}) {
    EXPECT_EQ(FormatDuration(ParseDuration(text, kStandard).value()), text);
  }
}

}  // namespace
}  // namespace firn::duration_test
