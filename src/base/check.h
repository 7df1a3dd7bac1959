// SPDX-License-Identifier: Apache-2.0
//
// FIRN_CHECK(condition, values…) states what the code itself guarantees. A false one is a bug: it
// prints the condition with the values and aborts, in release builds too. Never for bytes that come
// from disk, network or a caller: those are errors.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "firn/result.h"

namespace firn::internal {

// --- Check.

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

// --- Propagate.
//
// Passing errors up. FIRN_TRY(expression) returns from the enclosing function when the Result<void>
// of the expression failed; FIRN_TRY_ASSIGN(declaration, expression) also takes the value of a
// Result<T> that did not.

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

namespace firn {

// --- Sanitized.

// Whether AddressSanitizer or ThreadSanitizer runs this: several times slower, and with memory of
// its own.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
inline constexpr bool kIsSanitized = true;
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
inline constexpr bool kIsSanitized = true;
#else
inline constexpr bool kIsSanitized = false;
#endif
#else
inline constexpr bool kIsSanitized = false;
#endif

}  // namespace firn
