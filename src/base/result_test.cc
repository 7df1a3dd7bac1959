// SPDX-License-Identifier: Apache-2.0
#include "firn/result.h"

#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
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

[[maybe_unused]] constinit const Result<void> kSetBeforeAnyConstructorRuns;
static_assert(!std::is_move_constructible_v<Result<std::atomic<int>>>);
static_assert(!std::is_copy_constructible_v<Result<std::unique_ptr<int>>>);
static_assert(std::is_nothrow_move_constructible_v<Result<std::string>>);
static_assert(std::is_nothrow_move_assignable_v<Result<void>>);

// A condition on the call itself must not read as "the key exists".
static_assert(!std::is_constructible_v<bool, Result<bool>>);
static_assert(!std::is_constructible_v<bool, Result<std::optional<std::string>>>);
static_assert(std::is_constructible_v<bool, Result<bool>&>);
static_assert(std::is_constructible_v<bool, Result<int>>);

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
    explicit Fragile(const std::function<void()>* hook) : on_move(hook) {}
    Fragile(Fragile&& other) noexcept(false) : on_move(other.on_move) { (*on_move)(); }
    Fragile& operator=(Fragile&&) = default;
    const std::function<void()>* on_move;
  };
  std::function<void()> on_move = [] {};
  Result<Fragile> from = Fragile(&on_move);
  Result<Fragile> to = LongError();
  on_move = [] { throw std::runtime_error("cannot move"); };
  EXPECT_THROW(to = std::move(from), std::runtime_error);
  EXPECT_FALSE(to.has_value());
  to = LongError();
  EXPECT_EQ(to.error(), LongError());
}

// Programs that were compiled with the variant load this library, whose SONAME is the same.
template <typename T, typename Held = T>
constexpr bool kFitsTheVariant = sizeof(Result<T>) == sizeof(std::variant<Held, Error>) &&
                                 alignof(Result<T>) == alignof(std::variant<Held, Error>);
static_assert(kFitsTheVariant<void, std::monostate> && kFitsTheVariant<bool> &&
              kFitsTheVariant<long double> && kFitsTheVariant<std::array<char, 41>>);

}  // namespace

}  // namespace firn::result_test
