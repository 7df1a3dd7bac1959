// SPDX-License-Identifier: Apache-2.0
//
// The one budget for optional compactions: those that reclaim space, speed up reads or settle files
// (decision 11). It earns half of what the program writes, plus 4 MiB a second divided by the load
// (write_rate.h), which is no limit for an idle database. A job may overdraw it, and the next one
// then waits. A cancelled job gets no refund, but one that only took a sample does.
//
// Settling comes last. It waits for a full budget, and takes only files that have lasted a minute
// times the load. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>

#include "base/strong_id.h"

namespace firn {

class Version;

class WorkBudget {
 public:
  explicit WorkBudget(std::uint64_t bytes_max) : bytes_max_(static_cast<double>(bytes_max)) {}

  // Takes the total that the program has written. Returns whether more jobs may start than before.
  bool Earn(std::chrono::nanoseconds now, std::uint64_t user_bytes, double load,
            const Version& version);
  void Spend(double bytes) { bytes_ -= load_ > 0 ? bytes : 0; }
  // Each cancellation in a row doubles the delay before the next attempt.
  void NoteSettlingCancelled(std::chrono::nanoseconds now);
  void NoteSettled() { retry_delay_ = {}; }

  double load() const { return load_; }
  bool is_overdrawn() const { return bytes_ < 0; }
  // Files with a smaller number may settle now.
  TableNumber settles_below() const;
  // When Earn may next return true without a change of the load, or nanoseconds::max().
  std::chrono::nanoseconds next_change() const;

 private:
  std::chrono::nanoseconds next_aging() const;

  const double bytes_max_;
  double bytes_ = 0;
  double load_ = 1;
  std::uint64_t user_bytes_ = 0;
  std::chrono::nanoseconds now_ = std::chrono::nanoseconds::min();  // Until the first Earn.
  // The files below the first have lasted long enough, and those below the second will next time.
  TableNumber old_below_;
  TableNumber aging_below_;
  std::chrono::nanoseconds aged_at_ = std::chrono::nanoseconds::min();
  std::chrono::milliseconds retry_delay_{0};
  std::chrono::nanoseconds retry_at_{0};
};

}  // namespace firn
