// SPDX-License-Identifier: Apache-2.0
//
// Client errors. The engine's ErrorCode describes files and disks, whereas a cluster client needs
// to know whether its request was applied and whether to retry.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "client/calls/wire_cause.h"

namespace firn::client {

// Each kind implies what the caller should do next.
enum class FailureKind : std::uint8_t {
  kInvalid,         // Not applied, and can never succeed. Fix the request.
  kRefused,         // Not applied: rejected in the current state. The text says why.
  kUnavailable,     // Not applied before the deadline. Retry later or raise the timeout.
  kUnknownOutcome,  // May be applied, even later. Settle it by the write ID in the text.
  kScanExpired,     // A snapshot or the next changes are gone. Start again.
  kServer,          // Server error; may have been applied. Check the text and the node.
  kClosed,          // The client was closed. Treat like kUnknownOutcome.
  kConflict,        // Not applied, because a read is outdated. Run the transaction again.
  kNoKeyspace,      // Not applied, because a keyspace is missing or was dropped.
};

// Returns a name such as "unknown outcome".
std::string_view Name(FailureKind kind);

struct Failure {
  FailureKind kind;
  std::string context;  // Lower case, no final period. Names the node, if any.
  rpc::Cause cause = rpc::Cause::kUnspecified;  // Of the attempt that `context` describes.

  // "unavailable: 127.0.0.1:7101: connection refused"
  std::string Describe() const;
  bool Has(WireCause wanted) const { return HasCause(context, wanted); }

  friend bool operator==(const Failure&, const Failure&) = default;
};

namespace internal {
// Prints the failure and aborts: reading the value of a failed reply is a bug in the caller.
[[noreturn]] void AbortOnBadReplyAccess(const Failure& failure);
}  // namespace internal

// Either a T or a Failure. Mirrors firn::Result, so that FIRN_TRY works on it.
template <typename T>
class [[nodiscard]] Reply {
 public:
  using value_type = T;

  Reply(T value) : value_(std::in_place, std::move(value)) {}
  Reply(Failure failure) : failure_(std::move(failure)) {}

  bool has_value() const noexcept { return value_.has_value(); }
  explicit operator bool() const noexcept { return has_value(); }

  T& value() & { return Checked(); }
  const T& value() const& { return const_cast<Reply*>(this)->Checked(); }
  T value() && { return std::move(Checked()); }
  T& operator*() & { return Checked(); }
  const T& operator*() const& { return const_cast<Reply*>(this)->Checked(); }
  T* operator->() { return &Checked(); }
  const T* operator->() const { return &const_cast<Reply*>(this)->Checked(); }

  // Requires !has_value().
  const Failure& error() const& {
    FIRN_CHECK(!has_value());
    return failure_;
  }
  Failure&& error() && {
    FIRN_CHECK(!has_value());
    return std::move(failure_);
  }

 private:
  T& Checked() {
    if (has_value()) [[likely]] {
      return *value_;
    }
    internal::AbortOnBadReplyAccess(failure_);
  }

  // A std::variant would instantiate several times as many functions for each T.
  std::optional<T> value_;
  Failure failure_{};
};

}  // namespace firn::client
