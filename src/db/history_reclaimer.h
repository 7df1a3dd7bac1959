// SPDX-License-Identifier: Apache-2.0
//
// Measures and reclaims the garbage that trimming history leaves (Retention in version_filter.h).
// Leveled compaction alone would keep it until level 0 is full, however small the live data is.
//
// After a trim, a scan counts the obsolete versions. If they are a third of the store, the
// reclaimer flushes the replica state (I-C9) and starts a sweep, which compacts the tables that
// hold them. A sweep thus rewrites at most two bytes per level for each byte it frees. Does nothing
// in a database that never trims history. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <utility>

#include "base/mutex.h"
#include "db/background_error.h"
#include "db/compactor.h"
#include "db/counters.h"
#include "db/engine_setup.h"
#include "db/lanes.h"
#include "db/memory_budget.h"
#include "db/snapshot_list.h"
#include "db/tree.h"
#include "env/repeating_task.h"
#include "env/scheduler.h"
#include "firn/result.h"

namespace firn {

// Uncompressed bytes of keys and values, in memtables and tables.
struct StoreSize {
  std::uint64_t total = 0;
  std::uint64_t in_use = 0;  // Excludes trimmed history.
};

class HistoryReclaimer {
 public:
  struct Dependencies {
    const SnapshotList& snapshots;
    const MemoryBudget& memory;
    const BackgroundError& background_error;
    const WriteCounters& counters;
    Compactor& compactor;
    std::function<Result<void>()> flush_soon;  // See WritePath::FlushSoon.
  };
  HistoryReclaimer(const EngineSetup& setup, const Tree& tree, Dependencies uses)
      : setup_(setup), tree_(tree), uses_(std::move(uses)) {}

  // See Engine::NoteHistoryTrimmed.
  void NoteTrimmed(Retention retention);
  // Continues unfinished work. Call periodically and after the tree changes.
  void Schedule();
  // Waits for a running scan and starts no more. Call after Compactor::RequestCancel.
  void Stop() { task_.Stop(); }

  // Reads no file.
  StoreSize size() const;

 private:
  // The result of a scan.
  struct Measurement {
    SequenceNumber since{};  // 0 before the first scan.
    std::uint64_t in_use = 0;
    std::uint64_t written = 0;  // WrittenBytes() at the time. All later writes are in use.
  };

  void Run();
  Result<Measurement> Measure(const Retention& retention);
  // Takes the next step toward dropping the history before `since`. Returns whether any remains.
  bool Reclaim(SequenceNumber since);
  std::uint64_t WrittenBytes() const;

  const EngineSetup& setup_;
  const Tree& tree_;
  const Dependencies uses_;
  RepeatingTask task_{setup_.scheduler(), kHistoryLane, [this] { Run(); },
                      RepeatingTask::Again::kBehindOthers};

  // Accessed only by the task. The next scan waits for this time or this many written bytes.
  std::chrono::nanoseconds next_scan_time_{0};
  std::uint64_t next_scan_written_ = 0;
  SequenceNumber wanted_;  // The next sweep waits until the history before it is released.
  SequenceNumber swept_;   // The last sweep dropped the history before it.

  mutable Mutex mutex_;
  Retention trimmed_ FIRN_GUARDED_BY(mutex_);
  Measurement measured_ FIRN_GUARDED_BY(mutex_);
  bool has_work_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
