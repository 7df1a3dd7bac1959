// SPDX-License-Identifier: Apache-2.0
//
// Accounts for the garbage that trimming history leaves (Retention in live_snapshots.h), as
// Accountant does for keys without history. It looks up the sampled versions of each table in the
// newer tables and memtables that hold writes since the previous trim. The reads thus depend on the
// share of the store that became garbage, and not on its size.
//
// Does nothing in a database that never trims history. Thread-safe, except that one task at a time
// calls Update.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

#include "base/mutex.h"
#include "db/compaction/accounting.h"
#include "db/compaction/history_sample.h"
#include "db/tree/counters.h"
#include "db/tree/engine_setup.h"
#include "db/tree/snapshot_list.h"
#include "db/tree/tree.h"
#include "db/tree/view.h"
#include "db/version/store_size.h"

namespace firn {

std::uint64_t UncompressedBytesOf(const View& view);

class HistoryAccountant {
 public:
  HistoryAccountant(const EngineSetup& setup, const Tree& tree, const SnapshotList& snapshots,
                    const WriteCounters& counters)
      : setup_(setup), tree_(tree), snapshots_(snapshots), counters_(counters) {}

  // See EngineForReplica::NoteHistoryTrimmed.
  void NoteTrimmed(Retention retention);
  bool has_trimmed() const;
  // Whether Update has work even if the tree and its readers are unchanged.
  bool IsDue() const;
  // Adds to the accounts what a compaction that starts now would drop. Reads from a few dozen
  // tables at most; if more remain, it stays due.
  void Update(Accounts& accounts);

  // Whether much garbage waits only for the flush of the state that releases it (I-C9).
  bool IsFlushDue(std::uint64_t memtable_bytes) const;
  // These are for StoreSize, and read no file.
  std::uint64_t BytesInUse(std::uint64_t total) const;
  std::uint64_t ReclaimableBytes() const;

 private:
  struct Measurement {
    SequenceNumber since{};  // 0 before the first.
    std::uint64_t in_use = 0;
    std::uint64_t garbage = 0;
    std::uint64_t unreleased = 0;  // The garbage that no flushed state releases yet.
    std::uint64_t written = 0;     // WrittenBytes() at the time. All later writes are in use.
  };
  struct MemtableGarbage {
    std::weak_ptr<const Memtable> memtable;
    std::uint64_t bytes = 0;
  };

  bool AdvanceTarget(const Retention& released);
  bool UpdateSamples(const View& view);
  std::uint64_t GarbageInMemtables(const View& view);
  std::uint64_t GarbageInTables(const Version& version, const Retention& retention) const;
  std::uint64_t WrittenBytes() const;

  const EngineSetup& setup_;
  const Tree& tree_;
  const SnapshotList& snapshots_;
  const WriteCounters& counters_;

  // Accessed only by Update.
  Retention target_;  // The trim that is being measured.
  std::unordered_map<TableNumber, HistorySample> samples_;
  std::vector<MemtableGarbage> memtables_;  // As of `target_`.

  mutable Mutex mutex_;
  Retention trimmed_ FIRN_GUARDED_BY(mutex_);
  Measurement measured_ FIRN_GUARDED_BY(mutex_);
  bool is_complete_ FIRN_GUARDED_BY(mutex_) = true;
  std::chrono::nanoseconds next_target_time_ FIRN_GUARDED_BY(mutex_){0};
};

}  // namespace firn
