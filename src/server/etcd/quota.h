// SPDX-License-Identifier: Apache-2.0
//
// Checks writes against the quota without measuring the store for each one. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>

#include "base/mutex.h"
#include "server/service/service_context.h"

namespace firn::server {

class Quota {
 public:
  // Returns false if `bytes` more would exceed the quota. With `confirm`, only a fresh measurement
  // can reject the write.
  bool Admit(const ServiceContext& server, std::uint64_t bytes, bool confirm) FIRN_EXCLUDES(mutex_);

 private:
  Mutex mutex_;
  std::uint64_t used_ FIRN_GUARDED_BY(mutex_) = 0;  // The last measurement plus later writes.
  std::chrono::nanoseconds stale_at_ FIRN_GUARDED_BY(mutex_){0};
};

}  // namespace firn::server
