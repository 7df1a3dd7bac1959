// SPDX-License-Identifier: Apache-2.0
//
// Counts a job's wait for a worker towards its timeout. Otherwise, while a cluster is absent, each
// job would wait for the timeouts of all before it.
#pragma once

#include <chrono>
#include <optional>

#include "base/clock.h"

namespace firn::async {

class JobAge {
 public:
  // During its life, this thread runs a job that was created at `called_at`, by the MonotonicClock.
  explicit JobAge(std::chrono::nanoseconds called_at) { called_at_ = called_at; }
  ~JobAge() { called_at_.reset(); }
  JobAge(const JobAge&) = delete;
  JobAge& operator=(const JobAge&) = delete;

  // For OptionValues::call_age.
  static std::chrono::nanoseconds OfThisThread() {
    return called_at_ ? MonotonicClock().Now() - *called_at_ : std::chrono::nanoseconds(0);
  }

 private:
  static inline constinit thread_local std::optional<std::chrono::nanoseconds> called_at_{};
};

}  // namespace firn::async
