// SPDX-License-Identifier: Apache-2.0
//
// Checks etcd's writes against the quota, which counts only etcd's uncompacted rows. Their size is
// known within bounds without any read (EtcdSizeMeter). A write waits for a measurement only if the
// quota lies between the bounds. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "env/owned_lane.h"
#include "replica/replica.h"
#include "replica/state/etcd_size_meter.h"

namespace firn::server {

class Quota {
 public:
  // The referenced objects must outlive the quota. `limit` is in bytes.
  Quota(const Replica& replica, const Clock& clock, OwnedLane& workers, std::uint64_t limit)
      : replica_(replica), clock_(clock), workers_(workers), limit_(limit) {}

  enum class Admission : std::uint8_t { kAdmitted, kRefused, kUndecided };
  // Decides whether `bytes` more fit, and never blocks. With `confirm`, only the current state of
  // the store can refuse the write.
  Admission TryAdmit(std::uint64_t bytes, bool confirm) FIRN_EXCLUDES(mutex_);
  // For an undecided write. Calls `then` on a worker, after a measurement that began later.
  void AdmitAfterMeasuring(std::uint64_t bytes, std::function<void(bool is_admitted)> then)
      FIRN_EXCLUDES(mutex_);

  // The bytes that count. May block on the disk.
  std::uint64_t Used() const;

 private:
  struct Waiter {
    std::uint64_t bytes;
    std::function<void(bool)> then;
    bool is_admitted = false;
  };

  Admission Charge(std::uint64_t bytes) FIRN_REQUIRES(mutex_);
  void ServeWaiters() FIRN_EXCLUDES(mutex_);

  const Replica& replica_;
  const Clock& clock_;
  OwnedLane& workers_;
  const std::uint64_t limit_;
  mutable EtcdSizeMeter meter_;
  Mutex mutex_;
  EtcdSizeMeter::Bounds used_ FIRN_GUARDED_BY(mutex_);  // The last reading plus later writes.
  std::chrono::nanoseconds stale_at_ FIRN_GUARDED_BY(mutex_){0};
  std::vector<Waiter> waiters_ FIRN_GUARDED_BY(mutex_);
  bool is_measuring_ FIRN_GUARDED_BY(mutex_) = false;  // One measurement serves all waiters.
};

}  // namespace firn::server
