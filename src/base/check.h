// SPDX-License-Identifier: Apache-2.0
//
// Macros that end a function when a step fails: by aborting, or by returning the error.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "firn/result.h"

namespace firn::internal {

// FIRN_CHECK(condition, values…) asserts an internal invariant. On failure it prints the condition
// and values and aborts, even in release builds. Never use it to validate input from the disk, the
// network or a caller; return an error instead.

[[noreturn]] void CheckFailed(const char* file, int line, const char* condition,
                              const std::string& values);

template <typename... Values>
std::string DescribeValues(const Values&... values) {
  std::string text;
  [[maybe_unused]] auto append = [&text](const auto& value) {
    using Value = std::decay_t<decltype(value)>;
    text += ' ';
    if constexpr (std::is_convertible_v<Value, std::string_view>) {
      text += std::string_view(value);
    } else if constexpr (std::is_arithmetic_v<Value>) {
      text += std::to_string(value);
    } else {
      text += std::to_string(value.value);
    }
  };
  (append(values), ...);
  return text;
}

}  // namespace firn::internal

#define FIRN_CHECK(condition, ...)                                     \
  (static_cast<bool>(condition)                                        \
       ? static_cast<void>(0)                                          \
       : ::firn::internal::CheckFailed(__FILE__, __LINE__, #condition, \
                                       ::firn::internal::DescribeValues(__VA_ARGS__)))

// FIRN_INVARIANT("I-R3", condition, values…) is a FIRN_CHECK that also prints the number of an
// invariant in docs/internals/invariants.md.
#define FIRN_INVARIANT(number, condition, ...)                                                  \
  (static_cast<bool>(condition)                                                                 \
       ? static_cast<void>(0)                                                                   \
       : ::firn::internal::CheckFailed(__FILE__, __LINE__, "invariant " number ": " #condition, \
                                       ::firn::internal::DescribeValues(__VA_ARGS__)))

// FIRN_TRY(expression) returns the error from the enclosing function if the expression fails.
// FIRN_TRY_ASSIGN(declaration, expression) also assigns the value of a successful Result<T>.

#define FIRN_TRY_CONCAT_(a, b) a##b
#define FIRN_TRY_CONCAT(a, b) FIRN_TRY_CONCAT_(a, b)

#define FIRN_TRY(expression) FIRN_TRY_(FIRN_TRY_CONCAT(firn_try_result_, __LINE__), expression)
#define FIRN_TRY_(name, expression)                                 \
  do {                                                              \
    if (auto name = (expression); !name.has_value()) [[unlikely]] { \
      return std::move(name).error();                               \
    }                                                               \
  } while (false)

#define FIRN_TRY_ASSIGN(declaration, expression) \
  FIRN_TRY_ASSIGN_(FIRN_TRY_CONCAT(firn_try_value_, __LINE__), declaration, expression)
#define FIRN_TRY_ASSIGN_(name, declaration, expression) \
  auto name = (expression);                             \
  if (!name.has_value()) [[unlikely]] {                 \
    return std::move(name).error();                     \
  }                                                     \
  declaration = std::move(name).value()
