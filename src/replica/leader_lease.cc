// SPDX-License-Identifier: Apache-2.0
#include "replica/leader_lease.h"

#include <algorithm>

namespace firn {

using std::chrono::nanoseconds;

void LeaderLease::Receive(const RaftMessage& message, const Raft& raft) {
  const nanoseconds stamp(message.lease_stamp);
  if (message.kind != RaftMessageKind::kHeartbeatReply || message.term != raft.term() ||
      stamp <= revoked_stamp_ || stamp > last_stamp_) {
    return;
  }
  const nanoseconds promised = std::chrono::milliseconds(
      std::min(message.hint.value, static_cast<std::uint64_t>(duration_.count())));
  if (Grant& grant = grants_[message.from]; stamp + promised > grant.expiry) {
    grant = {.renew_at = stamp + promised * 2 / 3, .expiry = stamp + promised};
  }
}

void LeaderLease::Stamp(RaftMessage& message, const Raft& raft) {
  if (duration_.count() == 0 || !raft.is_leader()) {
    return;
  }
  if (message.commit > raft.applied()) {  // The receiver may apply it first (I-R52).
    announced_ = std::max(announced_, message.commit);
    gate_->Close();
  }
  if (message.kind == RaftMessageKind::kTimeoutNow) {  // Its stamp releases the voters (I-R51).
    message.lease_stamp = NextStamp();
    Revoke();
  } else if (message.kind == RaftMessageKind::kHeartbeat && raft.transferee() == NodeId{}) {
    message.lease_stamp = NextStamp();
  }
}

void LeaderLease::Revoke() {
  gate_->Close();
  grants_.clear();
  revoked_stamp_ = last_stamp_;
}

bool LeaderLease::Holds(const Raft& raft) const {
  return IsUsable(raft) && clock_.Now() < QuorumTime(raft, &Grant::expiry);
}

void LeaderLease::UpdateGate(const Raft& raft, bool is_store_fit) {
  if (IsUsable(raft) && is_store_fit && raft.applied() >= announced_) {
    gate_->OpenUntil(std::min(QuorumTime(raft, &Grant::expiry), RenewalTime(raft)));
  } else {
    gate_->Close();
  }
}

// An entry of the leader's own term follows all that earlier leaders have committed.
bool LeaderLease::IsUsable(const Raft& raft) const {
  return duration_.count() > 0 && raft.is_leader() &&
         raft.log().TermAt(raft.applied()) == raft.term();
}

// Stamps never repeat, so each one is clearly before or after a revocation.
std::uint64_t LeaderLease::NextStamp() {
  last_stamp_ = std::max(last_stamp_ + nanoseconds(1), clock_.Now());
  return static_cast<std::uint64_t>(last_stamp_.count());
}

// There is none while a renewal is on its way, or during a hand-over.
nanoseconds LeaderLease::RenewalTime(const Raft& raft) const {
  const nanoseconds due = QuorumTime(raft, &Grant::renew_at);
  return last_stamp_ < due && raft.transferee() == NodeId{} ? due : nanoseconds::max();
}

// The leader counts itself without a limit, because it revokes the lease before it votes.
nanoseconds LeaderLease::QuorumTime(const Raft& raft, nanoseconds Grant::* time) const {
  return nanoseconds(QuorumValue(raft.membership(), [&](NodeId voter) -> std::uint64_t {
    if (voter == raft.id()) {
      return INT64_MAX;
    }
    const auto grant = grants_.find(voter);
    return grant == grants_.end() ? 0 : static_cast<std::uint64_t>((grant->second.*time).count());
  }));
}

}  // namespace firn
