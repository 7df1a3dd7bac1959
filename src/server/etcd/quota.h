// SPDX-License-Identifier: Apache-2.0
//
// Checks writes against the quota without measuring the store for each one. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>

#include "base/clock.h"
#include "base/mutex.h"
#include "replica/replica.h"

namespace firn::server {

class Quota {
 public:
  // The referenced objects must outlive the quota. `limit` is in bytes.
  Quota(const Replica& replica, const Clock& clock, std::uint64_t limit)
      : replica_(replica), clock_(clock), limit_(limit) {}

  // Returns false if `bytes` more would exceed the quota. With `confirm`, only a fresh measurement
  // can reject the write.
  bool Admit(std::uint64_t bytes, bool confirm) FIRN_EXCLUDES(mutex_);

 private:
  const Replica& replica_;
  const Clock& clock_;
  const std::uint64_t limit_;
  Mutex mutex_;
  std::uint64_t used_ FIRN_GUARDED_BY(mutex_) = 0;  // The last measurement plus later writes.
  std::chrono::nanoseconds stale_at_ FIRN_GUARDED_BY(mutex_){0};
};

}  // namespace firn::server
