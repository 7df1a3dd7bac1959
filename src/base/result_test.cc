// SPDX-License-Identifier: Apache-2.0
#include "firn/result.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

namespace firn::result_test {
namespace {

TEST(Result, CarriesEitherAValueOrAnError) {
  const Result<int> good = 5;
  const Result<int> bad = Error{ErrorCode::kIo, "disk on fire"};
  EXPECT_EQ(*good, 5);
  EXPECT_EQ(bad.error().Describe(), "i/o error: disk on fire");
  EXPECT_DEATH(bad.value(), "disk on fire");
  EXPECT_THROW(good.error(), std::bad_variant_access);
}

Error LongError() { return {ErrorCode::kIo, std::string(100, 'e')}; }

static_assert(!std::is_copy_constructible_v<Result<std::unique_ptr<int>>>);
static_assert(std::is_nothrow_move_constructible_v<Result<std::string>>);
static_assert(std::is_nothrow_move_assignable_v<Result<void>>);

TEST(Result, IsAssignedFromEachStateToEachState) {
  using Shared = Result<std::shared_ptr<int>>;
  const auto value = std::make_shared<int>();
  for (const Shared& from : {Shared(value), Shared(LongError())}) {
    for (Shared to : {Shared(value), Shared(LongError())}) {
      to = from;
      ASSERT_EQ(to.has_value(), from.has_value());
      EXPECT_TRUE(to ? *to == value : to.error() == LongError());
    }
  }
  EXPECT_EQ(value.use_count(), 1);
}

TEST(Result, SurvivesAnAssignmentThatThrows) {
  struct Fragile {
    explicit Fragile(const bool* flag) : throws(flag) {}
    Fragile(const Fragile& other) : throws(other.throws) {
      if (*throws) {
        throw std::runtime_error("no copy");
      }
    }
    Fragile& operator=(const Fragile&) = default;
    const bool* throws;
  };
  bool throws = false;
  Result<Fragile> from = Fragile(&throws);
  Result<Fragile> to = LongError();
  throws = true;
  EXPECT_THROW(to = std::move(from), std::runtime_error);
  EXPECT_FALSE(to.has_value());
  to = LongError();
  EXPECT_EQ(to.error(), LongError());
}

// tests/compat runs programs that were compiled with the variant.
template <typename T, typename Held = T>
constexpr bool kFitsTheVariant = sizeof(Result<T>) == sizeof(std::variant<Held, Error>) &&
                                 alignof(Result<T>) == alignof(std::variant<Held, Error>);
static_assert(kFitsTheVariant<void, std::monostate> && kFitsTheVariant<bool> &&
              kFitsTheVariant<long double> && kFitsTheVariant<std::array<char, 41>>);

}  // namespace

}  // namespace firn::result_test
