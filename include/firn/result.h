// SPDX-License-Identifier: Apache-2.0
//
// Error reporting. A missing key is an empty optional, not an error. An Error has an external cause
// (a full disk, a corrupt file, a bad argument), and its context gives the details: file, offset,
// expected and actual value. Bugs in Firn itself abort the process, even in release builds.
//
// Result<T> has the member names of C++23's std::expected and may become an alias of it. Discarding
// one is a compiler warning.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "firn/language.h"

#pragma GCC visibility push(default)
namespace firn {

// Each code implies what the caller should do next.
enum class ErrorCode : std::uint8_t {
  kInvalidArgument,  // The request can never succeed as it stands. Change it.
  kNotFound,         // The named file, directory or table does not exist. Check the name.
  kAlreadyExists,    // The database or file to be created already exists. Choose another path.
  kBusy,             // Another handle or process has the database open. Close it and retry.
  kCorruption,       // Bad checksum or structure. Other data stays readable. Rewrite the lost keys,
                     // restore the named file, or salvage the rest with `firn repair`.
  kIo,               // A system call failed. The database may be read-only until reopened.
  kNoSpace,          // Out of disk space or descriptors. Free some and retry; no need to reopen.
  kReadOnly,         // The database was opened read-only, or became so after a failure. Reopen it.
  kUnsupported,      // The file or option needs another version or a missing system feature.
  kClosed,           // The database was closed, or belongs to the parent of a forked process.
  kConflict,     // Another writer changed data that the transaction read. Retry the transaction.
  kUnavailable,  // The archive's object store is failing. Retry later; no need to reopen.
};

// The name of a code as it appears in messages, such as "corruption".
std::string_view Name(ErrorCode code);

// `context` names what failed. It is lower case and has no final period.
struct Error {
  ErrorCode code;
  std::string context{};

  // "corruption: table L0_001.sst @4096: checksum 1f2e3d4c want 9ab01122"
  std::string Describe() const;

  friend bool operator==(const Error&, const Error&) = default;
};

namespace internal {
// Prints the error and aborts: reading the value of a failed result is a bug in the caller.
[[noreturn]] void AbortOnBadResultAccess(const Error& error);
}  // namespace internal

// Either a T or an Error. Not thread-safe; as cheap to move as what it holds.
template <typename T>
class [[nodiscard]] Result {
 public:
  using value_type = T;

  Result(T value) : state_(std::in_place_index<0>, std::move(value)) {}
  Result(Error error) : state_(std::in_place_index<1>, std::move(error)) {}

  bool has_value() const noexcept { return state_.index() == 0; }
  explicit operator bool() const noexcept { return has_value(); }

  // Returns the value, or aborts with the error message.
  T& value() & { return Checked(); }
  const T& value() const& { return const_cast<Result*>(this)->Checked(); }
  // Returns by value, so that a range-for over a temporary result does not dangle.
  T value() && { return std::move(Checked()); }
  T& operator*() & { return Checked(); }
  const T& operator*() const& { return const_cast<Result*>(this)->Checked(); }
  T operator*() && { return std::move(Checked()); }
  T* operator->() { return &Checked(); }
  const T* operator->() const { return &const_cast<Result*>(this)->Checked(); }

  // Requires !has_value().
  const Error& error() const& { return std::get<1>(state_); }
  Error&& error() && { return std::get<1>(std::move(state_)); }

  template <typename U>
  T value_or(U&& fallback) && {
    return has_value() ? std::move(Checked()) : static_cast<T>(std::forward<U>(fallback));
  }

 private:
  T& Checked() {
    if (T* value = std::get_if<0>(&state_)) [[likely]] {
      return *value;
    }
    internal::AbortOnBadResultAccess(std::get<1>(state_));
  }

  std::variant<T, Error> state_;
};

// Success, or an Error.
template <>
class [[nodiscard]] Result<void> {
 public:
  using value_type = void;

  Result() = default;
  Result(Error error) : state_(std::in_place_index<1>, std::move(error)) {}

  bool has_value() const noexcept { return state_.index() == 0; }
  explicit operator bool() const noexcept { return has_value(); }

  // Aborts with the error message if the result is an error.
  void value() const {
    if (!has_value()) {
      internal::AbortOnBadResultAccess(std::get<1>(state_));
    }
  }

  const Error& error() const& { return std::get<1>(state_); }
  Error&& error() && { return std::get<1>(std::move(state_)); }

 private:
  std::variant<std::monostate, Error> state_;
};

}  // namespace firn
#pragma GCC visibility pop
