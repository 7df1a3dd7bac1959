// SPDX-License-Identifier: Apache-2.0

#include "server/etcd/quota.h"

#include <chrono>

#include "replica/state/store_size.h"

namespace firn::server {

bool Quota::Admit(std::uint64_t bytes, bool confirm) {
  constexpr std::chrono::milliseconds kMeasureInterval{100};
  const std::chrono::nanoseconds now = clock_.Now();
  MutexLock lock(mutex_);
  if (now >= stale_at_ || (confirm && used_ + bytes > limit_)) {
    used_ = StoreSizeOf(*replica_.engine()).total;
    stale_at_ = now + kMeasureInterval;
  }
  if (used_ + bytes > limit_) {
    return false;
  }
  used_ += bytes;
  return true;
}

}  // namespace firn::server
