// SPDX-License-Identifier: Apache-2.0
//
// Describes an RPC to the retry loop.
#pragma once

#include <cstdint>

namespace firn::client {

enum class RetryPolicy : std::uint8_t {
  kAlways,         // Has no effect that a caller must know of.
  kRepeatable,     // Has an effect, but is idempotent.
  kWithRequestId,  // Idempotent because it carries a request id.
  kIfNotApplied,   // Retried only if the previous attempt certainly had no effect.
};

struct MethodInfo {
  const char* path;
  RetryPolicy retry = RetryPolicy::kAlways;
  bool is_slow = false;       // One attempt may use the whole call's timeout.
  bool is_public = false;     // It needs no login.
  bool is_local = false;      // No node forwards it, so it needs no header that forbids that.
  bool needs_leader = false;  // Followers redirect it even if they may forward.
  bool is_long_poll = false;  // A healthy node holds it back, so silence is no warning.
  bool is_paged = false;      // Its caller has not chosen its size, so it gets overtime.
};

}  // namespace firn::client
