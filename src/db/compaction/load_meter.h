// SPDX-License-Identifier: Apache-2.0
//
// Tells a database that is under write load from one at rest. A trickle of writes, such as a
// heartbeat, is no load. Not thread-safe.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

namespace firn {

class LoadMeter {
 public:
  void Start(std::chrono::nanoseconds now) { observed_at_ = written_at_ = loaded_at_ = now; }

  // Skips a time without writes, which would dilute the rate of the next observation.
  void SkipTo(std::chrono::nanoseconds time) { observed_at_ = std::max(observed_at_, time); }

  // Takes the totals so far. `is_throttled`: writers would write more if they could.
  void Observe(std::chrono::nanoseconds now, std::uint64_t writes, std::uint64_t bytes,
               bool is_throttled) {
    const std::uint64_t work = bytes + writes * kBytesPerWrite;
    const double seconds = std::chrono::duration<double>(now - observed_at_).count();
    if (work != work_) {
      written_at_ = now;
      if (is_throttled || static_cast<double>(work - work_) > kTrickleBytesPerSecond * seconds) {
        loaded_at_ = now;
      }
    }
    work_ = work;
    observed_at_ = now;
  }

  std::chrono::nanoseconds time_since_load() const { return observed_at_ - loaded_at_; }
  bool is_at_rest() const { return time_since_load() >= kQuietTime; }
  // Not even a trickle.
  bool is_silent() const { return observed_at_ - written_at_ >= kQuietTime; }

 private:
  // Longer than any pause of a busy writer, but shorter than a user's break.
  static constexpr std::chrono::milliseconds kQuietTime{250};
  // At this rate a default memtable lasts four minutes.
  static constexpr double kTrickleBytesPerSecond = 256 << 10;
  static constexpr std::uint64_t kBytesPerWrite = 64;

  std::uint64_t work_ = 0;
  std::chrono::nanoseconds observed_at_{0};
  std::chrono::nanoseconds written_at_{0};
  std::chrono::nanoseconds loaded_at_{0};
};

// Bounds what compactions that only reclaim may write under load: half as much as the program does,
// plus a small rate. One may overdraw the budget, and the next then waits.
class ReclaimBudget {
 public:
  explicit ReclaimBudget(std::uint64_t bytes_max) : bytes_max_(static_cast<double>(bytes_max)) {}

  // Takes the total that the program has written. At rest there is no limit, and no debt.
  void Earn(std::chrono::nanoseconds now, std::uint64_t user_bytes, bool is_at_rest) {
    bytes_ +=
        static_cast<double>(user_bytes - std::exchange(user_bytes_, user_bytes)) / 2 +
        kBytesPerSecond * std::chrono::duration<double>(now - std::exchange(now_, now)).count();
    bytes_ = is_at_rest ? 0 : std::min(bytes_, bytes_max_);
    is_at_rest_ = is_at_rest;
  }
  void Spend(double bytes) { bytes_ -= is_at_rest_ ? 0 : bytes; }
  bool is_overdrawn() const { return bytes_ < 0; }

 private:
  static constexpr double kBytesPerSecond = 4 << 20;

  const double bytes_max_;
  double bytes_ = 0;
  bool is_at_rest_ = false;
  std::uint64_t user_bytes_ = 0;
  std::chrono::nanoseconds now_{0};
};

}  // namespace firn
