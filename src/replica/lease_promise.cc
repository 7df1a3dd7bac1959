// SPDX-License-Identifier: Apache-2.0
#include "replica/lease_promise.h"

#include <algorithm>

namespace firn {

using std::chrono::nanoseconds;
namespace {

// The manual allows this member's clock to run 10% faster than the leader's.
nanoseconds WithDriftMargin(nanoseconds duration) { return duration + duration / 8; }

// No promise is longer than its record. The setting stands in for a record that is lost.
nanoseconds LongestEarlierPromise(std::chrono::milliseconds setting, const VoteRecord& durable) {
  return durable.loss.kind == PossibleLoss::Kind::kVote ? std::max(setting, durable.lease)
                                                        : durable.lease;
}

}  // namespace

LeasePromise::LeasePromise(std::chrono::milliseconds duration, const Clock& clock,
                           const VoteRecord& durable)
    : duration_(duration),
      clock_(clock),
      durable_(durable),
      inherited_until_(clock.Now() + WithDriftMargin(LongestEarlierPromise(duration, durable))) {}

void LeasePromise::Receive(const RaftMessage& message) {
  using enum RaftMessageKind;
  if (message.kind == kHeartbeat || message.kind == kAppend) {
    leader_term_ = std::max(leader_term_, message.term);
    heartbeat_stamp_ = message.lease_stamp;
  } else if (message.kind == kTimeoutNow) {
    released_ = std::max(released_, {message.term, message.lease_stamp});
  } else if (message.kind == kVote && message.lease_stamp != 0 && message.term != Term{}) {
    released_ = std::max(released_, {{message.term.value - 1}, message.lease_stamp});
  }
}

// A node in doubt rejects heartbeats, and promises nothing.
void LeasePromise::Stamp(RaftMessage& message) {
  const std::chrono::milliseconds duration = std::min(duration_, durable_.lease);
  if (message.kind == RaftMessageKind::kVote && message.term == released_.term.Next()) {
    message.lease_stamp = released_.stamp;
  } else if (message.kind == RaftMessageKind::kHeartbeatReply && !message.is_rejection &&
             heartbeat_stamp_ != 0 && duration.count() > 0) {
    until_ = std::max(until_, clock_.Now() + WithDriftMargin(duration));
    promised_ = std::max(promised_, {message.term, heartbeat_stamp_});
    message.lease_stamp = heartbeat_stamp_;
    message.hint = {static_cast<std::uint64_t>(duration.count())};
  }
}

// A delayed hand-over does not release the promises that its leader has collected since (I-R51).
std::optional<nanoseconds> LeasePromise::BlocksUntil(Term term) const {
  if (term <= std::max(durable_.term, leader_term_)) {
    return std::nullopt;
  }
  const nanoseconds end =
      std::max(inherited_until_, promised_ > released_ ? until_ : nanoseconds(0));
  return clock_.Now() < end ? std::optional(end) : std::nullopt;
}

std::chrono::milliseconds LeasePromise::DurationToStore() const {
  return durable_.lease > duration_ && clock_.Now() < inherited_until_ ? durable_.lease : duration_;
}

}  // namespace firn
