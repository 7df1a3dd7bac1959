// SPDX-License-Identifier: Apache-2.0
#include "client/calls/next_step.h"

#include <algorithm>

namespace firn::client {
namespace {

using std::chrono::milliseconds;

constexpr int kResendsMax = 3;
constexpr std::uint64_t kRetryAfterMsMax = 60'000;  // Waiting for hours amounts to never retrying.
constexpr milliseconds kElectionTime{1'500};
constexpr milliseconds kElectionWaitMax{100};
constexpr int kForwardInterval = 4;
constexpr std::size_t kBytesPerMillisecond = 1'000;  // 8 Mbit/s.
constexpr int kDoublingsMax = 10;
constexpr milliseconds kHeldIntervalMin{50};
constexpr milliseconds kHeldIntervalMax{250};
// The leader reports within this time that a request waits behind a hold.
constexpr milliseconds kHoldReportTime{1'750};

milliseconds TransferTime(std::size_t bytes) { return milliseconds(bytes / kBytesPerMillisecond); }

// A redirect is news, so the call acts on it at once. But during an election two nodes may name
// each other, and a node behind a stale address may name that address. Then only waiting helps.
NextStep AfterRedirect(const FailureFacts& facts) {
  if (facts.is_pinned) {
    return {StepReason::kPinnedToFollower, StepAction::kFail, FailureKind::kRefused};
  }
  if (facts.names_itself || facts.resends >= kResendsMax) {
    return {StepReason::kRedirectLoop, StepAction::kAwaitLeader};
  }
  return {StepReason::kRedirected, StepAction::kResend};
}

// Sessions and tokens expire in normal operation, so the first renewal costs no wait. If the new
// one is refused too, something else is wrong, and the call must not spin.
NextStep Renewal(StepReason reason, const FailureFacts& facts) {
  return {reason, facts.renewals == 0 ? StepAction::kPrepare : StepAction::kBackOff};
}

// Proxies and nodes retire healthy connections with a GOAWAY, and a request that crosses it has not
// failed (RFC 9113, section 8.7). Only a node that refuses on new connections too is passed over.
NextStep AfterNodeFailure(const FailureFacts& facts) {
  if (facts.is_cluster_replaced) {
    return Renewal(StepReason::kClusterReplaced, facts);
  }
  if (facts.was_refused && facts.resends < kResendsMax) {
    return {StepReason::kStreamRefused, StepAction::kResend};
  }
  return {StepReason::kNodeCannotServe, StepAction::kAwaitLeader};
}

// Only the old session could recognize a second copy of the write. A new session would apply it
// again, so a write moves there only if no attempt can have been applied.
NextStep AfterSessionExpiry(const FailureFacts& facts) {
  if (facts.maybe_applied || !facts.has_request_id) {
    return {StepReason::kSessionExpiredInDoubt, StepAction::kFail, FailureKind::kUnknownOutcome};
  }
  return Renewal(StepReason::kSessionExpired, facts);
}

// The link may be slower than assumed, so the time doubles after each timeout, and is unlimited
// once a response has started to arrive. A forwarding turn starts with a quarter of the time,
// because its node may be waiting for a dead leader.
AttemptTime WantedAttemptTime(const AttemptFacts& facts) {
  if (facts.is_slow_method) {
    return {milliseconds::max(), AttemptTimeReason::kSlowMethod};
  }
  if (facts.was_answer_cut_off) {
    return {milliseconds::max(), AttemptTimeReason::kSlowAnswer};
  }
  const bool is_brief = IsForwardingTurn(facts.number) && facts.is_repeatable;
  const milliseconds time = facts.usual / (is_brief ? 4 : 1) + TransferTime(facts.request_bytes);
  const int doublings = is_brief ? facts.number / kForwardInterval - 1 : facts.timeouts;
  return {std::max(facts.least, time * (1 << std::min(doublings, kDoublingsMax))),
          is_brief ? AttemptTimeReason::kForwardingTurn : AttemptTimeReason::kUsual};
}

}  // namespace

// The reasons to stop come first, in the order of what they tell the caller. A permanent failure is
// the node's answer, which is worth more than the news of an interrupt. A request that may have
// been applied is sent again only if that is harmless, whatever the node advises.
NextStep DecideNextStep(const FailureFacts& facts) {
  const Remedy remedy = facts.diagnosis.remedy;
  if (remedy == Remedy::kGiveUp) {
    return {StepReason::kPermanentFailure, StepAction::kFail, facts.diagnosis.kind};
  }
  if (facts.is_cancelled) {
    return {StepReason::kCancelled, StepAction::kFail};
  }
  if (facts.maybe_applied && !facts.is_repeatable) {
    return {StepReason::kUnsafeToRepeat, StepAction::kFail, FailureKind::kUnknownOutcome};
  }
  if (facts.is_cluster_absent) {
    return {StepReason::kClusterAbsent, StepAction::kFail};
  }
  switch (remedy) {
    case Remedy::kFollowRedirect: return AfterRedirect(facts);
    case Remedy::kTryNextNode: return AfterNodeFailure(facts);
    case Remedy::kRenewSession: return AfterSessionExpiry(facts);
    case Remedy::kRenewToken: return Renewal(StepReason::kTokenExpired, facts);
    case Remedy::kKeepPlace: return {StepReason::kBehindHold, StepAction::kKeepPlace};
    case Remedy::kRetrySameNode:
    case Remedy::kGiveUp: break;
  }
  return {.reason = StepReason::kOverloaded,
          .action = StepAction::kBackOff,
          .wait_min = milliseconds(std::min(facts.retry_after_ms, kRetryAfterMsMax))};
}

// For about the length of an election the waits stay short, so that the call finds the new leader
// quickly. A longer outage gets the full backoff.
milliseconds BackoffLimit(const BackoffFacts& facts) {
  ExponentialBackoff limits = facts.limits;
  if (facts.awaits_leader && facts.call_age < kElectionTime) {
    limits.last = std::min(limits.last, kElectionWaitMax);
  }
  return limits.Delay(facts.waits);
}

// The leader answers at once if it has no room for a held request. The interval grows with the
// request's size, but stays short enough for the request to keep its place.
milliseconds HeldInterval(std::size_t request_bytes) {
  return std::clamp(TransferTime(request_bytes), kHeldIntervalMin, kHeldIntervalMax);
}

// A call whose next attempt would come too late fails now, instead of sleeping first.
WaitVerdict JudgeWait(const WaitFacts& facts) {
  if (facts.is_closing) {
    return WaitVerdict::kClientClosed;
  }
  if (facts.wait >= facts.remaining) {
    return WaitVerdict::kPastDeadline;
  }
  if (facts.retry_timeout.count() > 0 && facts.call_age + facts.wait >= facts.retry_timeout) {
    return WaitVerdict::kPastRetryTimeout;
  }
  return WaitVerdict::kWait;
}

// An attempt takes all the remaining time only if the call has nothing better to do with it.
// Otherwise it takes half, so that one silent node cannot use up a short deadline. But it awaits
// the report of a hold if it can, because that report starts the deadline anew.
AttemptTime DecideAttemptTime(const AttemptFacts& facts) {
  const AttemptTime wanted = WantedAttemptTime(facts);
  if (wanted.timeout < facts.remaining) {
    return wanted;
  }
  if (facts.is_slow_method || !facts.is_repeatable || !facts.has_untried_node) {
    return {facts.remaining,
            wanted.timeout == milliseconds::max() ? wanted.reason : AttemptTimeReason::kDeadline};
  }
  const milliseconds half = std::max(facts.remaining / 2, milliseconds(1));
  if (facts.waits_for_holds && facts.remaining > kHoldReportTime && half < kHoldReportTime) {
    return {kHoldReportTime, AttemptTimeReason::kAwaitsHoldReport};
  }
  return {half, AttemptTimeReason::kLeavesTimeForOthers};
}

// This client may be unable to reach the leader. Most attempts are direct nevertheless, because
// they find a new leader sooner than a node that is still waiting for the old one.
bool IsForwardingTurn(int number) { return number % kForwardInterval == 0; }

}  // namespace firn::client
