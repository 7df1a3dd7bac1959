// SPDX-License-Identifier: Apache-2.0
#include "db/option_field.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>

namespace firn::option_field_test {
namespace {

using namespace std::literals;

enum class Shape : std::uint8_t { kRound, kSquare };

std::span<const std::string_view> EnumeratorNames(Shape) {
  static constexpr std::string_view kNames[] = {"round", "square"};
  return kNames;
}

// Returns the member after Set, or nothing if Set refuses the value.
template <typename T>
std::optional<T> After(const OptionValue& value) {
  T member{};
  if (!OptionField(&member).Set(value)) {
    EXPECT_TRUE(member == T{});
    return std::nullopt;
  }
  T copy{};
  EXPECT_TRUE(OptionField(&copy).Set(OptionField(&member).Get()) && copy == member);
  return member;
}

TEST(OptionField, IntegersTakeExactlyTheNumbersThatFit) {
  EXPECT_TRUE(After<std::uint64_t>(UINT64_MAX) == UINT64_MAX);
  EXPECT_TRUE(After<unsigned>(0x1p32 - 1) == UINT32_MAX);
  EXPECT_TRUE(After<int>(-0x1p31) == INT32_MIN);
  EXPECT_TRUE(After<int>(std::uint64_t{INT32_MAX}) == INT32_MAX);
  EXPECT_FALSE(After<unsigned>(std::uint64_t{1} << 32));
  EXPECT_FALSE(After<int>(0x1p31) || After<int>(-0x1p31 - 1) || After<int>(0.5));
  for (const double number : {-1.0, 0.5, 0x1p53, std::nan("")}) {
    EXPECT_FALSE(After<std::uint64_t>(number)) << number;
  }
}

TEST(OptionField, RealsAreFinite) {
  EXPECT_TRUE(After<double>(-0.1) == -0.1);
  EXPECT_TRUE(After<double>(std::uint64_t{3}) == 3.0);
  EXPECT_FALSE(After<double>(HUGE_VAL) || After<double>(std::nan("")));
}

TEST(OptionField, DurationsRoundUp) {
  EXPECT_TRUE(After<std::chrono::milliseconds>(1ms) == 1ms);
  EXPECT_TRUE(After<std::chrono::seconds>(1ms) == 1s);
}

TEST(OptionField, ADurationMayBeTextWithAUnit) {
  EXPECT_TRUE(After<std::chrono::seconds>("1d12h"s) == 36h);
  EXPECT_FALSE(After<std::chrono::seconds>("90"s) || After<std::chrono::seconds>(""s));
}

TEST(OptionField, AnEnumerationNeedsOnlyItsNames) {
  EXPECT_TRUE(After<Shape>("square"s) == Shape::kSquare);
  EXPECT_TRUE(After<Shape>(std::uint64_t{1}) == Shape::kSquare);
  EXPECT_FALSE(After<Shape>("oval"s) || After<Shape>(std::uint64_t{2}));
}

TEST(OptionField, StringsHoldAnyBytes) {
  EXPECT_TRUE(After<std::string>("a\0\xff"s) == "a\0\xff"s);
}

TEST(OptionField, RefusesValuesOfOtherTypes) {
  EXPECT_TRUE(After<bool>(true) == true);
  EXPECT_FALSE(After<bool>(std::uint64_t{1}) || After<bool>("true"s) || After<bool>({}));
  EXPECT_FALSE(After<unsigned>(true) || After<unsigned>(1ms) || After<unsigned>("1"s));
  EXPECT_FALSE(After<std::chrono::seconds>(std::uint64_t{1}) || After<std::string>(1.0));
}

TEST(OptionField, AnOptionalKeepsItsValueUntilItIsUnset) {
  std::optional<unsigned> member;
  const OptionField field(&member);
  EXPECT_TRUE(field.Set(7.0) && !field.Set(-1.0) && member == 7U);
  EXPECT_TRUE(field.Set({}) && !member && field.Get() == OptionValue());
}

}  // namespace
}  // namespace firn::option_field_test
