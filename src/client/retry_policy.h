// SPDX-License-Identifier: Apache-2.0
//
// Classifies a failed attempt by its ErrorDetail (see the table in kv.proto) or gRPC status, and
// computes the backoff. Each diagnosis says whether the request may have been applied, and the call
// remembers that across all later attempts.
#pragma once

#include <chrono>
#include <cstdint>

#include "base/random.h"
#include "client/failure.h"
#include "client/transport.h"

namespace firn::client {

enum class Remedy : std::uint8_t {
  kGiveUp,          // A retry would fail the same way.
  kFollowRedirect,  // The node redirected to the leader.
  kRetrySameNode,   // The node is healthy but overloaded.
  kTryNextNode,     // The node cannot serve requests right now.
  kRenewSession,    // Retry in a new session, if nothing was applied in the old one.
};

struct Diagnosis {
  Remedy remedy = Remedy::kGiveUp;
  bool maybe_applied = false;
  FailureKind kind = FailureKind::kServer;  // Reported if the call gives up.

  friend bool operator==(const Diagnosis&, const Diagnosis&) = default;
};

// Requires a failed attempt.
Diagnosis Diagnose(const Attempt& attempt);

struct BackOffLimits {
  std::chrono::milliseconds first{20};  // The first wait is at most this long.
  std::chrono::milliseconds last{500};  // Maximum wait, unless the node asks for more.
};

// Full jitter: uniformly random up to a bound that doubles (Brooker, "Exponential Backoff And
// Jitter", 2015), so that clients that failed together do not retry together.
std::chrono::milliseconds BackOff(const BackOffLimits& limits, int attempts_before, Random& random);

}  // namespace firn::client
