// SPDX-License-Identifier: Apache-2.0
//
// Classifies a failed attempt by its ErrorDetail (see kv.proto) or gRPC status. Each diagnosis says
// whether the request may have been applied, and the call remembers that across all later attempts.
// testdata/failures.txt has the cases, which Python's clients must pass too.
#pragma once

#include <cstdint>

#include "client/calls/failure.h"
#include "client/calls/transport.h"

namespace firn::client {

enum class Remedy : std::uint8_t {
  kGiveUp,          // A retry would fail the same way.
  kFollowRedirect,  // The node redirected to the leader.
  kRetrySameNode,   // The node is healthy but overloaded.
  kTryNextNode,     // The node cannot serve requests right now.
  kRenewSession,    // Retry in a new session, if nothing was applied in the old one.
  kRenewToken,      // Log in again, and retry with the same request id.
  kKeepPlace,       // Resend at once, to stay in the queue of holds.
};

struct Diagnosis {
  Remedy remedy = Remedy::kGiveUp;
  bool maybe_applied = false;
  FailureKind kind = FailureKind::kServer;  // Reported if the call gives up.

  friend bool operator==(const Diagnosis&, const Diagnosis&) = default;
};

// Requires a failed attempt.
Diagnosis Diagnose(const Attempt& attempt);

// Whether the attempt timed out, while connecting or later.
bool IsTimeout(const Attempt& attempt);

}  // namespace firn::client
