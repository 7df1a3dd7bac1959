// SPDX-License-Identifier: Apache-2.0
//
// Decides when a tiered level 0 is worth its downloads (decisions 12 and 42).
//
// Close cancels a compaction of cold tables, and the next run would repeat its current step.
// So a run leaves the level 0 that it has found alone until it has lasted about as long as the job
// would take. Briefer runs try again whenever they have together added an eighth to a quarter to
// level 0. That needs no stored state: the run whose writes take the size past a round number
// tries.
//
// Once writes have rested for a while, level 0 may move down early, which makes seeks cheaper.
// Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>

#include "db/compaction/write_rate.h"
#include "db/version/levels.h"

namespace firn {

class ColdTiming {
 public:
  using Time = std::chrono::nanoseconds;

  // `found` is the tree that earlier runs have left.
  ColdTiming(const Version& found, const LevelLimits& limits, Time now);

  // Takes the total that this run has written. Returns whether more jobs may start than before.
  bool Observe(Time now, std::uint64_t written_bytes, const WriteRate& rate,
               const Version& version);

  bool is_backing_off() const { return retry_at_ != Time::max(); }
  bool is_at_rest() const { return is_at_rest_; }
  // When Observe may next return true without a write, or Time::max().
  Time next_change() const;

 private:
  const LevelLimits limits_;
  Time retry_at_ = Time::max();
  std::uint64_t retry_after_bytes_ = 0;
  Time rests_at_ = Time::max();
  bool is_at_rest_ = false;
};

}  // namespace firn
