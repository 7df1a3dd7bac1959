// SPDX-License-Identifier: Apache-2.0
//
// Measures the mean rate of writes (decision 11). The mean spans the pauses that the program
// usually makes, so batches count like the same bytes written evenly. For a program that makes no
// pauses it spans a fraction of a second, so the end of a load shows at once. Not thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

namespace firn {

class WriteRate {
 public:
  // Assumes a full load at first, because most programs open a database to use it.
  void Start(std::chrono::nanoseconds now);
  // Takes the totals so far. `is_throttled`: writers would write more if they could.
  void Observe(std::chrono::nanoseconds now, std::uint64_t writes, std::uint64_t bytes,
               bool is_throttled);

  // From 0 for a trickle, such as a heartbeat, to 1 for writes that keep the levels moving.
  double load() const { return load_; }
  // Whether dense compactions might fall behind the writers.
  bool is_heavy() const { return is_heavy_; }
  // When the load fell to 0, or when it will without further writes.
  std::chrono::nanoseconds idle_at() const { return idle_at_; }
  bool is_idle() const { return load_ == 0; }
  // Not even a trickle has been written lately.
  bool is_silent() const { return now_ - written_at_ >= kShortWindow; }

 private:
  // Longer than any pause of a busy writer, but shorter than a user's break.
  static constexpr std::chrono::milliseconds kShortWindow{300};

  struct Sample {
    std::chrono::nanoseconds time;
    double total_before;
  };

  void AddSample(double bytes);
  void NoteBurst(double bytes);
  std::chrono::nanoseconds LongWindow() const;
  double MeanOver(std::chrono::nanoseconds window) const;
  std::chrono::nanoseconds EndOfLoadIn(std::chrono::nanoseconds window) const;

  std::chrono::nanoseconds now_{0};
  std::chrono::nanoseconds written_at_{0};
  std::chrono::nanoseconds idle_at_{0};
  std::uint64_t observed_bytes_ = 0;
  std::deque<Sample> samples_;  // Oldest first.
  double total_ = 0;            // The bytes of all samples so far.
  std::optional<std::chrono::nanoseconds> burst_at_;
  double burst_bytes_ = 0;                            // Since the last pause.
  std::array<std::chrono::nanoseconds, 8> pauses_{};  // Newest first.
  double load_ = 1;
  bool is_heavy_ = false;
};

}  // namespace firn
