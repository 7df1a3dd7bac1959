// SPDX-License-Identifier: Apache-2.0
//
// Writes frozen memtables as tables of level 0, oldest first, as background tasks, in two steps on
// two lanes: while the disk syncs the tables of one memtable, those of the next are written. They
// are shown in order: where a flush fails, those begun after it start again.
//
// A flush that finds the disk full is tried again, ever less often (background_error.h); any other
// failure ends writing.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "db/background_error.h"
#include "db/compaction/write_controller.h"
#include "db/engine_setup.h"
#include "db/event_log.h"
#include "db/memory_budget.h"
#include "db/tree.h"
#include "env/scheduler.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

// --- Flusher.

class Flusher {
 public:
  // `writes` says whether somebody writes.
  Flusher(const EngineSetup& setup, MemoryBudget& memory, Tree& tree,
          BackgroundError& background_error, const SnapshotList& snapshots,
          WriteController& controller, const Counter& writes, EventLog& events)
      : setup_(setup),
        memory_(memory),
        tree_(tree),
        background_error_(background_error),
        snapshots_(snapshots),
        controller_(controller),
        writes_(writes),
        events_(events) {}

  // A memtable was frozen, or space may have come back: flush in the background, unless that failed
  // a moment ago.
  void Schedule();

  // Writes on this thread what is frozen and not begun. Only on the flush lane: how a long task
  // there lets flushes through.
  void WritePending();

  // Waits until the memtable of `ticket` is in tables. The result is the table it became; only for
  // tickets announced by Expect. kNoSpace when the disk is full, kReadOnly when writing has ended.
  Result<FlushResult> Await(std::uint64_t ticket);
  void Expect(std::uint64_t ticket);
  void Forget(std::uint64_t ticket);

  // Waits until fewer than `count` memtables are frozen, or that cannot happen.
  Result<void> AwaitFewerThan(std::size_t count);

  // Waits for flushes that run or are about to, however they end.
  void AwaitRunning();

  // After a flush for which there was no space: sees whether there is some now.
  void LookForSpace();

  // Waits for running tasks and starts no more.
  void Stop();

  // Of the flushes that have ended well.
  struct Counters {
    Counter flushes{0};
    Counter bytes_written{0};
  };
  const Counters& counters() const { return counters_; }

 private:
  // Between the steps.
  struct Written {
    FrozenMemtable frozen;  // Without the memtable, which the View keeps.
    std::vector<UnsyncedTable> tables;
    RangeSet range_tombstones;
    LiveSnapshots readers;
    std::chrono::nanoseconds start;
  };

  // The oldest memtable not begun, if it may be.
  std::optional<FrozenMemtable> Next() const FIRN_REQUIRES(mutex_);
  std::optional<FrozenMemtable> TakeNext();
  Result<Written> Write(FrozenMemtable frozen) const;
  // One, or a few with keys apart from each other (flusher.h).
  Result<std::vector<UnsyncedTable>> WriteTables(const FrozenMemtable& frozen,
                                                 const LiveSnapshots& readers,
                                                 const RangeSet& range_tombstones) const;
  // The second step, on the sync lane.
  void SyncAndShow(Written written);
  Result<FlushResult> Install(Written written);
  Result<void> KeepFiles(std::vector<UnsyncedTable>& tables) const;
  bool IsOldest(std::uint64_t ticket) const;
  void GiveUp(std::uint64_t ticket, const Error& error);
  bool NobodyWritesSince(std::uint64_t writes) const;
  std::uint64_t WritesSoFar() const;
  void NoteFailure(const Error& error);
  void DropOldEmptyTables(VersionEdit& edit) const;
  bool IsExpected(std::uint64_t ticket) const;
  Result<void> WhyNot() const;

  const EngineSetup& setup_;
  MemoryBudget& memory_;
  Tree& tree_;
  BackgroundError& background_error_;
  const SnapshotList& snapshots_;
  WriteController& controller_;
  const Counter& writes_;
  EventLog& events_;
  Counters counters_;
  Backoff backoff_;
  RepeatingTask task_{setup_.scheduler(), Lane::kFlush, [this] { WritePending(); }};
  std::chrono::nanoseconds last_shown_{0};  // Only the sync lane touches it.
  mutable Mutex mutex_;
  ConditionVariable changed_;
  bool stopped_ FIRN_GUARDED_BY(mutex_) = false;
  int writers_waiting_ FIRN_GUARDED_BY(mutex_) = 0;         // For a memtable to be flushed.
  std::uint64_t begun_ticket_ FIRN_GUARDED_BY(mutex_) = 0;  // Later ones are not begun.
  int begun_ FIRN_GUARDED_BY(mutex_) = 0;                   // Flushes that have not ended.
  // By ticket, what somebody waits for; set once it is flushed.
  std::map<std::uint64_t, std::optional<FlushResult>> expected_ FIRN_GUARDED_BY(mutex_);
};

TableInfo InfoOf(const TableMeta& table);

// --- Flush cut.
//
// Where a flush ends one table and begins the next: between the parts of a memtable that writers
// filled beside each other, each with keys in ascending order. Within a part sequence numbers
// ascend with the keys, and where the next one begins they fall back. One table over all parts
// would overlap whatever was loaded between them before, and merges would rewrite that again and
// again; tables of single parts overlap nothing and change level unread.

class FlushCut {
 public:
  // Of a memtable with so many entries.
  explicit FlushCut(std::uint64_t entries) : run_min_(std::max(entries / kRunShare, kRunMin)) {}

  // Whether the next entry in order, with this key, begins a table. The key must hold until the one
  // after it.
  bool Before(std::string_view key, SequenceNumber sequence) {
    const bool falls = sequence < last_sequence_;
    const bool cut = falls && run_ >= run_min_ && tables_ < kTablesMax && key != last_key_;
    run_ = falls ? 1 : run_ + 1;
    tables_ += cut ? 1 : 0;
    last_sequence_ = sequence;
    last_key_ = key;
    return cut;
  }

 private:
  // Keys that come at random ascend for a few entries, never for so many.
  static constexpr std::uint64_t kRunShare = 64;
  static constexpr std::uint64_t kRunMin = 8;
  // Level 0 is merged when it has too many.
  static constexpr unsigned kTablesMax = 4;

  const std::uint64_t run_min_;
  std::uint64_t run_ = 0;  // Entries whose sequence numbers ascend, up to the last.
  unsigned tables_ = 1;
  SequenceNumber last_sequence_;
  std::string_view last_key_;
};

}  // namespace firn
