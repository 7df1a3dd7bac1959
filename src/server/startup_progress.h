// SPDX-License-Identifier: Apache-2.0
//
// What a node that starts is waiting for, as its pages tell. Thread-safe.
#pragma once

#include <optional>
#include <string>

#include "base/mutex.h"

namespace firn::server {

class StartupProgress {
 public:
  void Set(const std::string& why) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    why_ = why;
  }
  // It serves.
  void End() FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    why_.reset();
  }
  // Nothing: it serves.
  std::optional<std::string> Get() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return why_;
  }

 private:
  mutable Mutex mutex_;
  std::optional<std::string> why_ FIRN_GUARDED_BY(mutex_) = "the node starts";
};

}  // namespace firn::server
