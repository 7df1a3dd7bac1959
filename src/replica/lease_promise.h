// SPDX-License-Identifier: Apache-2.0
// A member's side of a leader lease (leader_lease.h): its promise to elect no successor for a time.
//
// Every vote, also a candidate's own, waits until its term is on disk. So one rule keeps the
// promise, whatever has started the election: the member writes no later term until the promise
// ends (I-R50). To Raft this looks like a slow disk, so the election is delayed, but not lost.
//
// VOTE records how long the member's promises may be, and a start counts as a promise of that
// length. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "raft/message.h"
#include "replica/log/vote_file.h"

namespace firn {

class LeasePromise {
 public:
  // `durable` is the owner's current copy of VOTE. A `duration` of 0 makes no new promises.
  LeasePromise(std::chrono::milliseconds duration, const Clock& clock, const VoteRecord& durable);

  // Call right before Raft steps the message.
  void Receive(const RaftMessage& message);
  // Call before the message leaves.
  void Stamp(RaftMessage& message);

  // The time before which this term must not be written, unless it may be written now.
  std::optional<std::chrono::nanoseconds> BlocksUntil(Term term) const;
  // For the next write of VOTE.
  std::chrono::milliseconds DurationToStore() const;

 private:
  struct LeaderStamp {
    Term term;
    std::uint64_t stamp = 0;

    friend auto operator<=>(const LeaderStamp&, const LeaderStamp&) = default;
  };

  const std::chrono::milliseconds duration_;
  const Clock& clock_;
  const VoteRecord& durable_;
  const std::chrono::nanoseconds inherited_until_;  // When the promises of earlier runs end.
  std::chrono::nanoseconds until_{0};               // When those of this run end.
  Term leader_term_;  // This term has had a leader, so the leases of earlier ones have ended.
  std::uint64_t heartbeat_stamp_ = 0;  // From the heartbeat that Raft is answering.
  LeaderStamp promised_;               // The newest heartbeat that got a promise.
  LeaderStamp released_;               // A hand-over has revoked all promises up to this one.
};

}  // namespace firn
