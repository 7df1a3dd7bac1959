// SPDX-License-Identifier: Apache-2.0
//
// Paces writers while background work is behind. The lower of two rates applies:
//   compaction  Writers may write a fixed number of bytes in the time that compactions need for
//               their backlog (backlog.h), at the measured speed of all jobs together. The backlog
//               therefore settles where writers add work as fast as compactions retire it. Running
//               jobs count with their progress, so the rate does not jump when one ends.
//   flush       Once writers have outrun a flush, the last free memtable must last almost as long
//               as a flush takes. In a partial one beyond it, the rate falls with the room.
// Writes never stop here. Only a lack of memory stalls them, and that is decided elsewhere.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <list>
#include <optional>
#include <unordered_map>

#include "base/clock.h"
#include "base/mutex.h"
#include "db/compaction/backlog.h"
#include "db/compaction/plan.h"

namespace firn {

// Thread-safe.
class WriteController {
 public:
  struct Delay {
    std::chrono::nanoseconds duration;
    DelayCause cause;
  };
  class Job;

  WriteController(const LevelLimits& limits, const Clock& clock) : clock_(clock), limits_(limits) {}

  // Call after every change to the tree. Empty sizes turn the compaction rate off.
  void SetSizes(const LevelSizes& sizes);
  // Takes effect with the next sizes.
  void SetLimits(const LevelLimits& limits);

  // Call after each flush, with the time for which it held up the next one.
  void NoteFlushed(std::chrono::nanoseconds took);
  // Call after a writer has waited for a flush.
  void NoteStall();
  // Call when writers begin the last memtable that the budget allows. A full one has `user_bytes`.
  void NoteLastMemtable(std::uint64_t user_bytes);
  // Call while writers fill the partial memtable after it. `share` is the room that is left, as a
  // share of a full memtable.
  void NoteRoomLeft(double share, std::uint64_t user_bytes);
  // Undoes both, as NoteFlushed does.
  void EndFlushLimit();

  bool under_pressure() const { return under_pressure_.load(std::memory_order_relaxed); }
  // Charges a write of `bytes`; returns how long its writer has to pause, if at all.
  std::optional<Delay> Charge(std::uint64_t bytes);
  // Like Charge, for a writer that resumes on a coarse timer. It may run ahead of the allowed rate,
  // so that resuming up to 50 ms late costs it no throughput.
  std::optional<Delay> ChargeInBursts(std::uint64_t bytes);

 private:
  struct Limit {
    double bytes_per_second;
    DelayCause cause;

    std::chrono::nanoseconds CostOf(std::uint64_t bytes) const;
  };
  struct Progress {
    LevelSizes above{};    // The inputs that move down.
    LevelSizes removed{};  // Those of them that steps have removed.
    std::size_t target_level = 0;
    double input_bytes = 0;
    double bytes_read = 0;
    double bytes_installed = 0;
  };

  // Adds `bytes_read`, and the time since the last call, to the speed of compactions.
  void Measure(double bytes_read) FIRN_REQUIRES(mutex_);
  // The sizes as if every running job had installed what it has read.
  LevelSizes CurrentSizes() const FIRN_REQUIRES(mutex_);
  void UpdateLimit() FIRN_REQUIRES(mutex_);

  const Clock& clock_;
  std::atomic<bool> under_pressure_{false};
  Mutex mutex_;
  LevelLimits limits_ FIRN_GUARDED_BY(mutex_);
  LevelSizes sizes_ FIRN_GUARDED_BY(mutex_);
  std::list<Progress> jobs_ FIRN_GUARDED_BY(mutex_);
  Backlog backlog_ FIRN_GUARDED_BY(mutex_);
  // Decaying sums, whose ratio is the speed. They start with a conservative guess.
  double bytes_read_ FIRN_GUARDED_BY(mutex_) = 64e6;
  double busy_seconds_ FIRN_GUARDED_BY(mutex_) = 1;
  std::chrono::nanoseconds measured_at_ FIRN_GUARDED_BY(mutex_){0};

  std::chrono::nanoseconds flush_took_ FIRN_GUARDED_BY(mutex_){0};  // The faster of the last two.
  std::chrono::nanoseconds last_flush_took_ FIRN_GUARDED_BY(mutex_) =
      std::chrono::nanoseconds::max();
  // When a flush last stalled or paced a writer.
  std::optional<std::chrono::nanoseconds> held_at_ FIRN_GUARDED_BY(mutex_);
  std::optional<Limit> flush_limit_ FIRN_GUARDED_BY(mutex_);

  std::optional<Limit> limit_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds next_free_ FIRN_GUARDED_BY(mutex_){0};
};

// Reports one compaction. Destroy it once the job has failed or is installed. Thread-safe.
class WriteController::Job {
 public:
  Job(WriteController& controller, const CompactionPlan& plan);
  ~Job();
  Job(const Job&) = delete;
  Job& operator=(const Job&) = delete;

  void NoteRead(std::uint64_t bytes);
  // Call for each step but the last.
  void NoteInstalled(const VersionEdit& step);

 private:
  WriteController& controller_;
  std::list<Progress>::iterator progress_;
  std::unordered_map<TableNumber, double> bytes_above_;  // Of each input that moves down.
};

}  // namespace firn
