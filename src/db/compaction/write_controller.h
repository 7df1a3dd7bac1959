// SPDX-License-Identifier: Apache-2.0
//
// Throttles writers while compaction is behind. As a pressure rises from 0 to 1 between two
// thresholds, the write rate falls smoothly from unlimited to a fraction of a drain rate. The
// strictest of three pressures applies:
//   pace    Level 0 or the debt exceeds its trigger. The drain rate is the write throughput of
//           flushes and compactions, so that flushes keep up and writers do not stall on memory.
//   level0  Level 0 or the debt is many times its trigger. The drain rate is that of level 0 or
//   debt    level 1: compaction read throughput times the fraction of the input that leaves the
//           level. This bounds both, however fast the writer.
// Writes never stop here. Only a lack of memory stalls them, and that is decided elsewhere.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include "base/mutex.h"
#include "db/compaction/levels.h"

namespace firn {

enum class DelayCause : std::uint8_t { kLevel0, kDebt };

struct WritePressure {
  // `value` ranges from 0 (no throttling) to 1 (maximum).
  struct Part {
    double value = 0;
    double share = 1;  // Fraction of the compaction input that leaves the level.
  };
  double pace = 0;
  DelayCause pace_cause = DelayCause::kLevel0;
  Part level0{};
  Part debt{};
};

// A pure function of the tree's shape. Without background compaction no level drains, so only the
// pace applies.
WritePressure PressureOf(const Version& version, const LevelLimits& limits,
                         bool compactions_enabled);

// Allowed bytes per second for a pressure above 0. At 1, this is `least_share` of the drain rate.
double AllowedRate(double pressure, double drain_bytes_per_second, double least_share);

// Thread-safe.
class WriteController {
 public:
  struct Delay {
    std::chrono::nanoseconds duration;
    DelayCause cause;
  };

  // Call after every change to the tree.
  void SetPressure(WritePressure pressure);
  struct Work {
    std::uint64_t bytes_read = 0;
    std::uint64_t bytes_written = 0;
    std::chrono::nanoseconds took{0};
  };
  // Call after every flush or compaction. Rates are smoothed over about 5 s.
  void NoteFlushed(const Work& work);
  void NoteCompactionDone(DelayCause part, const Work& work);

  bool under_pressure() const { return under_pressure_.load(std::memory_order_relaxed); }
  // Charges a write of `bytes` made at `now`; returns how long its writer has to pause, if at all.
  std::optional<Delay> Charge(std::uint64_t bytes, std::chrono::nanoseconds now);
  // Like Charge, for a writer that resumes on a coarse timer. It may run ahead of the allowed rate,
  // so that resuming up to 50 ms late costs it no throughput.
  std::optional<Delay> ChargeInBursts(std::uint64_t bytes, std::chrono::nanoseconds now);

 private:
  struct Limit {
    double bytes_per_second;
    DelayCause cause;

    std::chrono::nanoseconds CostOf(std::uint64_t bytes) const;
  };
  std::optional<Limit> CurrentLimit() const FIRN_REQUIRES(mutex_);

  std::atomic<bool> under_pressure_{false};
  Mutex mutex_;
  WritePressure pressure_ FIRN_GUARDED_BY(mutex_);
  // Bytes per second. Starts with a conservative guess.
  double written_rate_ FIRN_GUARDED_BY(mutex_) = 64e6;
  std::array<double, 2> read_rates_ FIRN_GUARDED_BY(mutex_) = {64e6, 64e6};  // By DelayCause.
  std::chrono::nanoseconds next_free_ FIRN_GUARDED_BY(mutex_){0};
};

}  // namespace firn
