// SPDX-License-Identifier: Apache-2.0
//
// Counts what clients keep open on a member. One client, which is a user at an address, gets at
// most half. Thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "limits/limit.h"

namespace firn::server {

class ClientQuota {
 public:
  struct Client {
    std::string user;
    std::string address;

    friend auto operator<=>(const Client&, const Client&) = default;
  };
  // Counts until its last copy is destroyed. The quota must outlive it.
  using Slot = std::shared_ptr<const void>;

  ClientQuota(Limit limit, std::size_t count_max) : limit_(limit), count_max_(count_max) {}

  // Returns null at the limit.
  Slot Acquire(const Client& client) FIRN_EXCLUDES(mutex_);
  std::size_t used() const FIRN_EXCLUDES(mutex_);
  // "the limit is 8 for the member, and 4 for one client"
  std::string Describe() const;

 private:
  const Limit limit_;
  const std::size_t count_max_;
  mutable Mutex mutex_;
  std::size_t used_ FIRN_GUARDED_BY(mutex_) = 0;
  std::map<Client, std::size_t> by_client_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
