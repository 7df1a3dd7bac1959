// SPDX-License-Identifier: Apache-2.0
//
// The write path, from request to memtable. A writer first stalls if memory is full. The commit
// leader (commit_queue.h) then commits it in a group; see CommitRecord. A durable write syncs
// outside the queue, so that the next group can form, and becomes visible only afterwards. Finally,
// the writer is throttled if compaction is behind. Thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "db/background_error.h"
#include "db/commit_queue.h"
#include "db/compaction/write_controller.h"
#include "db/engine_setup.h"
#include "db/flusher.h"
#include "db/memory_budget.h"
#include "db/tree.h"
#include "db/view.h"
#include "firn/result.h"
#include "memtable/memtable.h"
#include "wal/log.h"
#include "wal/operations.h"

namespace firn {

// --- Write path.

class WritePath {
 public:
  WritePath(const EngineSetup& setup, MemoryBudget& memory, Tree& tree,
            BackgroundError& background_error, SnapshotList& snapshots, WriteController& controller,
            WriteCounters& counters, Flusher& flusher)
      : setup_(setup),
        memory_(memory),
        tree_(tree),
        background_error_(background_error),
        controller_(controller),
        counters_(counters),
        flusher_(flusher),
        publisher_(snapshots.latest_sequence()) {}

  // The recovered state, passed to Begin before the first write. `log` is null without a WAL.
  struct Start {
    Log* log = nullptr;
    SequenceNumber last_sequence;
    AppliedPoint applied;
    std::uint64_t next_ticket = 1;
  };
  void Begin(Start start);

  // Sizes are checked by the caller.
  Result<void> Write(CommitRequest& request, Durability durability);

  // Makes all acknowledged writes survive power loss.
  Result<void> Sync();
  // Called periodically. Syncs new writes, or marks an idle log as synced.
  void PeriodicSync();

  // Makes the next write start a new memtable, and returns its sequence. Commit leader only.
  Result<SequenceNumber> BeginMemtable();

  // Hides all later commits until Show, which blocks other writers. For atomic writes that are too
  // large for one batch.
  Result<std::uint64_t> HoldBack();
  // Returns once all earlier commits are visible.
  Result<void> Show(std::uint64_t hold);

  // Whether a write would find room in memory without waiting for a flush.
  bool HasRoom() const { return !active_is_full_.load(std::memory_order_relaxed) || MayFreeze(); }
  // Without a WAL: records how far the external log is applied, with or without writes.
  Result<void> NoteApplied(AppliedPoint applied);
  // The latest applied index, even if not yet flushed.
  Result<std::uint64_t> AppliedIndex();

  // Freezes the active memtable, even if empty, and returns its ticket.
  Result<std::uint64_t> Freeze();

  // Freezes the active memtable unless a flush is pending. Does not wait. kNoSpace leaves the state
  // unchanged.
  Result<void> FlushSoon();

  // Syncs and marks the log, and refuses every later write.
  Result<void> Close();

 private:
  using Requests = std::span<CommitRequest* const>;

  Result<void> CommitWithRoom(CommitRequest& request);
  void Commit(CommitRequest& own);
  Result<void> AwaitMemory();
  void SlowDown(std::uint64_t bytes);
  Result<void> SyncLog();
  Result<void> RunExclusively(const std::function<Result<void>()>& action);
  void StopUnlessFull(const Error& error);

  // Commit leader only.
  static std::size_t CountForOneRecord(Requests requests);
  Result<void> CommitRecord(Requests requests);
  Result<bool> MakeRoom(Requests requests);
  void PrefetchInsertions(Requests requests);
  Result<void> AppendToLog(Requests requests);
  void Insert(const CommitRequest& request, const InsertionPoint& expected);
  void KeepChange(SequenceNumber first, std::string_view operations);
  void Publish(Requests requests);
  Result<std::uint64_t> SwitchMemtable();
  bool WouldOverflow(std::size_t bytes) const;
  bool MayFreeze() const;  // False if too many memtables await a flush.

  const EngineSetup& setup_;
  MemoryBudget& memory_;
  Tree& tree_;
  BackgroundError& background_error_;
  WriteController& controller_;
  WriteCounters& counters_;
  Flusher& flusher_;
  Log* log_ = nullptr;
  CommitQueue queue_;
  Publisher publisher_;

  // Accessed only by the commit leader.
  std::shared_ptr<Memtable> active_;
  std::uint64_t active_ticket_ = 1;
  std::uint64_t last_sequence_ = 0;
  AppliedPoint applied_;
  bool closed_ = false;
  std::vector<std::string_view> append_parts_;
  std::vector<char> append_heads_;
  std::vector<InsertionPoint> insertion_points_;  // One per request in the record.

  // Read by writers before they commit.
  std::atomic<bool> active_is_full_{false};
  std::atomic<std::uint64_t> appended_{0};  // Total records appended.
  std::atomic<std::uint64_t> synced_{0};    // appended_ at the start of the last successful sync.
};

// --- Memtable insertion.

struct InsertContext {
  const Clock& clock;
  // Where the base value of a hot counter is read from. Null during replay and in transactions.
  const CurrentView* view = nullptr;
};

// Inserts the operation now or when the queue is drained; its bytes must stay valid until then.
// Applies an operand immediately if the memtable has the value and it is small, so that reading a
// counter takes one entry however often it was incremented.
void InsertOperation(const BatchOperation& operation, SequenceNumber sequence,
                     InsertionQueue& queue, const InsertContext& context);

}  // namespace firn
