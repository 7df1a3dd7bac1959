// SPDX-License-Identifier: Apache-2.0
//
// The way of a write. Its writer first waits for memory, if there is none. Then whichever thread
// holds the right to commit (commit_queue.h) commits it together with others: CommitRecord tells
// the steps. Who asked for that waits for the disk, outside of that right, so that the next group
// fills meanwhile; only after that do readers see the write. At last the writer is slowed down
// where merges are behind. Thread-safe.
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

  // Before the first write: where recovery left off. `log` is null without a WAL.
  struct Start {
    Log* log = nullptr;
    SequenceNumber last_sequence;
    AppliedPoint applied;
    std::uint64_t next_ticket = 1;
  };
  void Begin(Start start);

  // Sizes are checked by the caller.
  Result<void> Write(CommitRequest& request, Durability durability);

  // Everything acknowledged so far survives power loss.
  Result<void> Sync();
  // Called now and then: syncs what was written since the last time, and marks an idle log.
  void SyncSometimes();

  // The next write begins a memtable. Returns its sequence. With the right to commit.
  Result<SequenceNumber> BeginMemtable();

  // Readers see nothing that is committed from now on before Show. Other writers wait meanwhile:
  // for writes that have to be seen together and are too large for one batch.
  Result<std::uint64_t> HoldBack();
  // Returns once readers see all that was committed before.
  Result<void> Show(std::uint64_t hold);

  // Whether a write would find room in memory without waiting for a flush.
  bool HasRoom() const { return !active_is_full_.load(std::memory_order_relaxed) || MayFreeze(); }
  // Without a WAL: the log that stands in for it was applied up to there, with or without writes.
  Result<void> NoteApplied(AppliedPoint applied);
  // The last applied index that was written or noted, also where no table says so yet.
  Result<std::uint64_t> AppliedIndex();

  // Freezes the active memtable, an empty one too, and returns its ticket.
  Result<std::uint64_t> Freeze();

  // Freezes the active memtable, unless others wait to be flushed, and waits for nothing. kNoSpace
  // has changed nothing.
  Result<void> FlushSoon();

  // Syncs and marks the log, and refuses every later write.
  Result<void> Close();

 private:
  using Requests = std::span<CommitRequest* const>;

  Result<void> CommitWithRoom(CommitRequest& request);
  Result<void> AwaitMemory();
  void SlowDown(std::uint64_t bytes);
  Result<void> SyncLog();
  Result<void> RunExclusively(const std::function<Result<void>()>& action);
  void StopUnlessFull(const Error& error);

  // All of these run with the right to commit.
  void CommitGroup(Requests requests);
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
  bool MayFreeze() const;  // Or too many memtables wait to be flushed.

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

  // Touched only by the thread that has the right to commit.
  std::shared_ptr<Memtable> active_;
  std::uint64_t active_ticket_ = 1;
  std::uint64_t last_sequence_ = 0;
  AppliedPoint applied_;
  bool closed_ = false;
  std::vector<std::string_view> append_parts_;
  std::vector<char> append_heads_;
  std::vector<InsertionPoint> insertion_points_;  // Of the requests of a record.

  // Read by writers before they commit.
  std::atomic<bool> active_is_full_{false};
  std::atomic<std::uint64_t> appended_{0};  // Records, ever.
  std::atomic<std::uint64_t> synced_{0};    // appended_ as of the last sync begun and ended well.
};

// --- Insert operation.

struct InsertContext {
  const Clock& clock;
  // Where the base value of a hot counter is read from. Null during replay and in transactions.
  const CurrentView* view = nullptr;
};

// Puts an operation into the memtable of the queue, now or when that is drained: until then its
// bytes must hold. What an operand changes is changed at once where the memtable has it and it is
// small, so that a counter is one entry however often it was added to.
void InsertOperation(const BatchOperation& operation, SequenceNumber sequence,
                     InsertionQueue& queue, const InsertContext& context);

}  // namespace firn
