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
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "firn/language.h"

#pragma GCC visibility push(default)
namespace firn {

// The kind of an Error. Each code implies what the caller should do next.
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
  kConflict,        // Another writer changed data that the transaction read. Retry the transaction.
  kUnavailable,     // A cluster or archive is failing, or a reader cannot follow. Retry later.
  kUnknownOutcome,  // A cluster may or may not apply the write. Settle it (firn/write_outcome.h).
  kSnapshotLost,    // The member that held the snapshot has failed or dropped it. Start again.
};

// The name of a code as it appears in messages, such as "corruption".
std::string_view Name(ErrorCode code);

// Why a call failed. Match on `code`, because the wording of `context` can change.
struct Error {
  // The kind of failure.
  ErrorCode code;
  // Names what failed. It is lower case and has no final period.
  std::string context{};

  // Returns the full message, such as "corruption: table L0_001.sst @4096: checksum 1f2e3d4c want
  // 9ab01122".
  std::string Describe() const;

  friend bool operator==(const Error&, const Error&) = default;
};

namespace internal {
// Prints the error and aborts: reading the value of a failed result is a bug in the caller.
[[noreturn]] void AbortOnBadResultAccess(const Error& error);
// Throws std::bad_variant_access: the caller has read the error of a successful result.
[[noreturn]] void ThrowOnBadErrorAccess();

// Whether a T can itself say "no".
template <typename T>
inline constexpr bool kIsAnswer = std::is_same_v<T, bool>;
template <typename T>
inline constexpr bool kIsAnswer<std::optional<T>> = true;

// Errors are rare, so their code is not repeated at each call that can fail.
[[gnu::noinline, gnu::visibility("hidden")]] inline void MoveError(Error& from,
                                                                   Error* to) noexcept {
  ::new (static_cast<void*>(to)) Error(std::move(from));
}
[[gnu::noinline, gnu::visibility("hidden")]] inline void DestroyError(Error& error) noexcept {
  error.~Error();
}
}  // namespace internal

// Either a T or an Error. Not thread-safe; as cheap to move as what it holds.
template <typename T>
class [[nodiscard]] Result {
 public:
  using value_type = T;

  // Creates a successful result.
  constexpr Result(T value) : held_value(std::move(value)), state_(kValue) {}
  // Creates a failed result.
  Result(const Error& error) : held_error(error), state_(kError) {}
  Result(Error&& error) noexcept : state_(kError) { internal::MoveError(error, &held_error); }

  Result(const Result& other)
    requires std::is_copy_constructible_v<T>
      : state_(other.state_) {
    if (state_ == kValue) {
      ::new (static_cast<void*>(std::addressof(held_value))) T(other.held_value);
    } else if (state_ == kError) {
      ::new (static_cast<void*>(&held_error)) Error(other.held_error);
    }
  }
  Result(Result&& other) noexcept(std::is_nothrow_move_constructible_v<T>)
    requires std::is_move_constructible_v<T>
  {
    MoveFrom(other);
  }

  Result& operator=(const Result& other)
    requires std::is_copy_constructible_v<T> && std::is_copy_assignable_v<T>
  {
    if (this != &other) {
      *this = Result(other);
    }
    return *this;
  }
  Result& operator=(Result&& other) noexcept(std::is_nothrow_move_constructible_v<T> &&
                                             std::is_nothrow_move_assignable_v<T>)
    requires std::is_move_assignable_v<T>
  {
    if (has_value() && other.has_value()) {
      held_value = std::move(other.held_value);
    } else if (this != &other) {
      Destroy();
      state_ = kNeither;
      MoveFrom(other);
    }
    return *this;
  }
  constexpr ~Result() { Destroy(); }

  // Returns whether the call succeeded.
  bool has_value() const noexcept { return state_ == kValue; }
  // Tests whether the call succeeded. It does not test the value.
  explicit operator bool() const& noexcept { return has_value(); }
  // `if (db.Contains(key))` and `if (db.Get(key))` would be true for a missing key, so they do not
  // compile. Keep the result, and test it before its value.
  explicit operator bool() &&
    requires internal::kIsAnswer<T>
  = delete;

  // Returns the value, or aborts with the error message.
  T& value() & { return Checked(); }
  // Returns the value, or aborts with the error message.
  const T& value() const& { return const_cast<Result*>(this)->Checked(); }
  // Moves the value out, so that a range-for over a temporary result does not dangle. Aborts with
  // the error message if there is no value.
  T value() && { return std::move(Checked()); }
  // Returns the value like value(), and also aborts if the call failed.
  T& operator*() & { return Checked(); }
  const T& operator*() const& { return const_cast<Result*>(this)->Checked(); }
  T operator*() && { return std::move(Checked()); }
  // Accesses a member of the value, or aborts with the error message.
  T* operator->() { return &Checked(); }
  const T* operator->() const { return &const_cast<Result*>(this)->Checked(); }

  // Returns the error. Requires !has_value().
  const Error& error() const& {
    if (state_ != kError) {
      internal::ThrowOnBadErrorAccess();
    }
    return held_error;
  }
  Error&& error() && { return const_cast<Error&&>(error()); }

  // Returns the value, or `fallback` if the call failed.
  template <typename U>
  T value_or(U&& fallback) && {
    return has_value() ? std::move(Checked()) : static_cast<T>(std::forward<U>(fallback));
  }

 private:
  // kNeither remains if moving a T throws during an assignment.
  enum State : std::uint8_t { kValue = 0, kError = 1, kNeither = 255 };

  T& Checked() {
    if (!has_value()) [[unlikely]] {
      internal::AbortOnBadResultAccess(error());
    }
    return held_value;
  }
  void MoveFrom(Result& other) {
    if (other.state_ == kValue) [[likely]] {
      ::new (static_cast<void*>(std::addressof(held_value))) T(std::move(other.held_value));
    } else if (other.state_ == kError) {
      internal::MoveError(other.held_error, &held_error);
    }
    state_ = other.state_;
  }
  constexpr void Destroy() noexcept {
    if (state_ == kValue) [[likely]] {
      held_value.~T();
    } else if (state_ == kError) {
      internal::DestroyError(held_error);
    }
  }

  // The layout is that of std::variant<T, Error>, which is slow to compile.
  union {
    std::remove_cv_t<T> held_value;
    Error held_error;
  };
  State state_;
};

// Success, or an Error.
template <>
class [[nodiscard]] Result<void> {
 public:
  using value_type = void;

  // Creates a successful result.
  Result() noexcept = default;
  // Creates a failed result.
  Result(const Error& error) : state_(error) {}
  Result(Error&& error) noexcept : state_(std::move(error)) {}

  // Returns whether the call succeeded.
  bool has_value() const noexcept { return state_.has_value(); }
  // Tests whether the call succeeded.
  explicit operator bool() const noexcept { return has_value(); }

  // Aborts with the error message if the result is an error.
  void value() const { state_.value(); }

  // Returns the error. Requires !has_value().
  const Error& error() const& { return state_.error(); }
  Error&& error() && { return std::move(state_).error(); }

 private:
  Result<std::monostate> state_{std::monostate{}};
};

}  // namespace firn
#pragma GCC visibility pop
