// SPDX-License-Identifier: Apache-2.0
#include "server/firn/client_quota.h"

namespace firn::server {

ClientQuota::Slot ClientQuota::Acquire(const Client& client) {
  const MutexLock lock(mutex_);
  if (used_ >= count_max_ || by_client_[client] >= count_max_ / 2) {
    NoteLimitReached(limit_);
    return nullptr;
  }
  const auto own = by_client_.find(client);
  ++own->second;
  ++used_;
  const auto release = [this, own](const void*) {
    const MutexLock release_lock(mutex_);
    --used_;
    if (--own->second == 0) {
      by_client_.erase(own);
    }
  };
  return {this, release};
}

std::size_t ClientQuota::used() const {
  const MutexLock lock(mutex_);
  return used_;
}

std::string ClientQuota::Describe() const {
  return "the limit is " + std::to_string(count_max_) + " for the member, and " +
         std::to_string(count_max_ / 2) + " for one client";
}

}  // namespace firn::server
