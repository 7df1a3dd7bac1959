// SPDX-License-Identifier: Apache-2.0
// Tells any thread whether the leader's store may be read at once (leader_lease.h). Lock-free.
#pragma once

#include <atomic>
#include <chrono>

#include "base/clock.h"
#include "replica/types/timings.h"

namespace firn {

class LeaseGate {
 public:
  // `timings` may be null.
  LeaseGate(const Clock& clock, ReplicaTimings* timings) : clock_(clock), timings_(timings) {}

  // If true, the store has all that any client had seen when this call began. A pause of the
  // caller, during the call or after it, does not change that.
  bool IsOpen() const {
    const std::chrono::nanoseconds until = until_.load();
    return until.count() != 0 && clock_.Now() < until;
  }
  // Like IsOpen, and counts the read.
  bool AdmitRead() const {
    const bool is_open = IsOpen();
    if (is_open && timings_ != nullptr) {
      timings_->counters.Add(ReplicaTimings::Counter::kLeaseReads);
    }
    return is_open;
  }

  // Only the driver calls these two.
  void OpenUntil(std::chrono::nanoseconds until) {
    if (until_.load() != until) {  // A store would take the cache line from all readers.
      until_.store(until);
    }
  }
  void Close() { OpenUntil({}); }

 private:
  const Clock& clock_;
  ReplicaTimings* const timings_;
  std::atomic<std::chrono::nanoseconds> until_{};
};

}  // namespace firn
