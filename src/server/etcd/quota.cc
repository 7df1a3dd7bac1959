// SPDX-License-Identifier: Apache-2.0

#include "server/etcd/quota.h"

#include <chrono>

#include "replica/store_size.h"

namespace firn::server {

bool Quota::Admit(const ServiceContext& server, std::uint64_t bytes, bool confirm) {
  constexpr std::chrono::milliseconds kMeasureInterval{100};
  const std::uint64_t limit = server.limits.etcd_quota_bytes;
  const std::chrono::nanoseconds now = server.clock.Now();
  MutexLock lock(mutex_);
  if (now >= stale_at_ || (confirm && used_ + bytes > limit)) {
    used_ = StoreSizeOf(*server.replica.engine()).total;
    stale_at_ = now + kMeasureInterval;
  }
  if (used_ + bytes > limit) {
    return false;
  }
  used_ += bytes;
  return true;
}

}  // namespace firn::server
