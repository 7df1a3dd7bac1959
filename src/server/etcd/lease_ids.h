// SPDX-License-Identifier: Apache-2.0
//
// Generates lease IDs for clients that do not choose their own. Thread-safe.
#pragma once

#include <cstdint>

#include "base/mutex.h"
#include "base/random.h"

namespace firn::server {

class LeaseIds {
 public:
  explicit LeaseIds(std::uint64_t seed) : random_(seed) {}
  // Random and positive.
  std::int64_t Next() FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return static_cast<std::int64_t>(random_.Next() >> 1 | 1);
  }

 private:
  Mutex mutex_;
  Random random_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
