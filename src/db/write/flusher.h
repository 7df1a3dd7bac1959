// SPDX-License-Identifier: Apache-2.0
//
// Flushes frozen memtables to level 0 in the background, oldest first; FlushCut decides where to
// split the output. Two lanes form a pipeline: one memtable's tables are synced while the next
// one's are written. No third one starts, because files stay open until they are synced. Flushes
// are installed in order, so if one fails, the later one restarts.
//
// A flush that hits a full disk is retried with backoff (backoff.h). Any other failure
// stops writes.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "db/compaction/write_controller.h"
#include "db/tree/counters.h"
#include "db/tree/engine_setup.h"
#include "db/tree/event_log.h"
#include "db/tree/lanes.h"
#include "db/tree/large_value_memory.h"
#include "db/tree/memory_budget.h"
#include "db/tree/snapshot_list.h"
#include "db/tree/space_reserve.h"
#include "db/tree/tree.h"
#include "env/repeating_task.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

class Flusher {
 public:
  struct Dependencies {
    const SnapshotList& snapshots;
    MemoryBudget& memory;
    SpaceReserve& reserve;
    WriteController& controller;
    BackgroundError& background_error;
    WriteCounters& counters;
    EventLog& events;
    // Called after each flush, with the first log segment that is still needed. May block for long:
    // only a caller of Await waits for it.
    std::function<void(WalNumber min_live)> clean_up;
  };
  Flusher(const EngineSetup& setup, Tree& tree, const Dependencies& uses)
      : setup_(setup), tree_(tree), uses_(uses) {}

  // Starts a background flush unless backing off. Call after freezing a memtable, or when space may
  // be available again.
  void Schedule();

  // Waits until the memtable of `ticket` is flushed, and returns its table. Requires
  // Expect(ticket). kNoSpace if the disk is full, kReadOnly if writes have stopped.
  Result<FlushResult> Await(std::uint64_t ticket);
  void Expect(std::uint64_t ticket);
  void Forget(std::uint64_t ticket);

  // Waits until fewer than `count` memtables are frozen, or that cannot happen.
  Result<void> AwaitFewerThan(std::size_t count);

  // Waits for running and scheduled flushes to succeed or fail.
  void AwaitRunning();

  // Flushes that begin while this is false call no merge operator, and keep its operands.
  void set_may_call_program(bool may_call) { may_call_program_ = may_call; }

  // Rechecks free space after a flush ran out of it.
  void RecheckFreeSpace();

  // Waits for running tasks and starts no more.
  void Stop();

 private:
  // A flush that is written but not yet synced.
  struct Written {
    FrozenMemtable frozen;  // Without the memtable, which the View keeps.
    std::vector<UnsyncedTable> tables;
    RangeSet range_tombstones;
    LiveSnapshots readers;
    std::chrono::nanoseconds start;
  };

  void WritePending();
  // Returns the oldest waiting memtable, if a flush may start.
  std::optional<FrozenMemtable> TakeNext();
  // Writes one table, or a few with disjoint ranges (FlushCut).
  Result<Written> Write(FrozenMemtable frozen);
  // The second step, on the sync lane.
  void SyncAndInstall(Written written);
  Result<FlushResult> Install(Written written);
  Result<void> KeepFiles(std::vector<UnsyncedTable>& tables) const;
  bool IsOldest(std::uint64_t ticket) const;
  void WakeWriters() FIRN_EXCLUDES(mutex_);
  void GiveUp(std::uint64_t ticket, const Error& error);
  void EndFlush() FIRN_REQUIRES(mutex_);
  bool HoldsWritersBack() const;
  bool NoWritesSince(std::uint64_t writes) const;
  void NoteFailure(const Error& error);
  void DropOldEmptyTables(VersionEdit& edit) const;
  bool IsExpected(std::uint64_t ticket) const;
  Result<void> CheckCanFlush() const;

  const EngineSetup& setup_;
  Tree& tree_;
  const Dependencies uses_;
  Backoff backoff_;
  std::atomic<bool> may_call_program_{true};
  // Not shared with compactions, so that a flush never waits for one.
  LargeValueMemory large_values_{uses_.memory, setup_.scheduler()};
  RepeatingTask task_{setup_.scheduler(), kFlushLane, [this] { WritePending(); }};
  std::chrono::nanoseconds last_install_{0};  // Only the sync lane touches it.
  mutable Mutex mutex_;
  ConditionVariable changed_;
  bool stopped_ FIRN_GUARDED_BY(mutex_) = false;
  int writers_waiting_ FIRN_GUARDED_BY(mutex_) = 0;         // Stalled on a flush.
  std::uint64_t begun_ticket_ FIRN_GUARDED_BY(mutex_) = 0;  // The last ticket started.
  int begun_ FIRN_GUARDED_BY(mutex_) = 0;                   // Flushes in flight.
  bool is_next_waiting_ FIRN_GUARDED_BY(mutex_) = false;    // For one of them to end.
  // Awaited results by ticket, set once flushed.
  std::map<std::uint64_t, std::optional<FlushResult>> expected_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
