// SPDX-License-Identifier: Apache-2.0
//
// Decides what a call does after a failed attempt, how long it waits, and how long its next attempt
// may take. These are pure functions: RetryLoop::Call gathers the facts and carries out the result.
// testdata/next_step.golden has the cases.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/backoff.h"
#include "client/calls/retry_policy.h"

namespace firn::client {

struct FailureFacts {
  // The attempt.
  Diagnosis diagnosis{};
  std::uint64_t retry_after_ms = 0;
  bool names_itself = false;  // The node has redirected to the address that was called.
  bool was_refused = false;   // See Attempt.

  // The call.
  bool maybe_applied = false;  // By this attempt or an earlier one.
  bool is_repeatable = true;   // A second copy of the request has no further effect.
  bool has_request_id = false;
  bool is_pinned = false;  // It may use only one node.
  bool is_cancelled = false;
  int resends = 0;   // Attempts that have followed each other since the last wait.
  int renewals = 0;  // Of its session, token or cluster.

  // The client.
  bool is_cluster_absent = false;  // See ClientOptions::absence_timeout.
  bool is_cluster_replaced = false;
};

enum class StepReason : std::uint8_t {
  kPermanentFailure,
  kCancelled,
  kUnsafeToRepeat,
  kClusterAbsent,
  kPinnedToFollower,
  kRedirected,
  kRedirectLoop,
  kClusterReplaced,
  kStreamRefused,
  kNodeCannotServe,
  kSessionExpired,
  kSessionExpiredInDoubt,
  kTokenExpired,
  kBehindHold,
  kOverloaded,
};

enum class StepAction : std::uint8_t {
  kFail,
  kResend,       // At once, with the same token and request id.
  kPrepare,      // At once, after getting the token or request id that is missing.
  kBackOff,      // Wait, and then prepare.
  kAwaitLeader,  // The same, with waits that suit an election.
  kKeepPlace,    // Start the deadline anew, and prepare after HeldInterval.
};

struct NextStep {
  StepReason reason;
  StepAction action;
  FailureKind kind = FailureKind::kUnavailable;  // For kFail.
  std::chrono::milliseconds wait_min{0};         // For kBackOff.
};

NextStep DecideNextStep(const FailureFacts& facts);

struct BackoffFacts {
  ExponentialBackoff limits;
  int waits = 0;  // Earlier ones.
  std::chrono::nanoseconds call_age{0};
  bool awaits_leader = false;
};

// Returns the upper bound of the random part of a wait.
std::chrono::milliseconds BackoffLimit(const BackoffFacts& facts);

// Returns the least time between two attempts of a request that waits behind a hold.
std::chrono::milliseconds HeldInterval(std::size_t request_bytes);

struct WaitFacts {
  std::chrono::milliseconds wait{0};
  std::chrono::milliseconds remaining{0};  // Until the call's deadline.
  std::chrono::nanoseconds call_age{0};
  std::chrono::milliseconds retry_timeout{0};  // See CallOptions.
  bool is_closing = false;
};

enum class WaitVerdict : std::uint8_t { kWait, kClientClosed, kPastDeadline, kPastRetryTimeout };

WaitVerdict JudgeWait(const WaitFacts& facts);

struct AttemptFacts {
  int number = 1;    // Of this attempt.
  int timeouts = 0;  // Earlier attempts that have timed out, except those of IsForwardingTurn.
  bool was_answer_cut_off = false;  // The last attempt timed out amid its response.
  std::size_t request_bytes = 0;
  std::chrono::milliseconds remaining{0};
  std::chrono::milliseconds usual{0};  // ClientOptions::attempt_timeout.
  std::chrono::milliseconds least{0};  // CallSpec::attempt_time_min.
  bool is_slow_method = false;
  bool is_repeatable = true;
  bool waits_for_holds = false;
  bool has_untried_node = false;
};

enum class AttemptTimeReason : std::uint8_t {
  kUsual,
  kForwardingTurn,
  kSlowMethod,
  kSlowAnswer,
  kDeadline,
  kLeavesTimeForOthers,
  kAwaitsHoldReport,
};

struct AttemptTime {
  std::chrono::milliseconds timeout;
  AttemptTimeReason reason;
};

AttemptTime DecideAttemptTime(const AttemptFacts& facts);

// Whether the attempt with this number lets a follower forward it, whatever the client presumes.
bool IsForwardingTurn(int number);

}  // namespace firn::client
