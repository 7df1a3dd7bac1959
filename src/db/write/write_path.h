// SPDX-License-Identifier: Apache-2.0
//
// The write path, from request to memtable. A writer first stalls if memory is full. The commit
// leader (commit_queue.h) then commits it in a group; see CommitRecord. Durable writes first
// gather in the SyncGroup. Its leader commits them and syncs outside the queue, and only then do
// they become visible. Finally, the writer is throttled if background work is behind. Owns the log.
// Thread-safe after Start.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "db/compaction/write_controller.h"
#include "db/tree/background_error.h"
#include "db/tree/counters.h"
#include "db/tree/engine_setup.h"
#include "db/tree/lanes.h"
#include "db/tree/memory_budget.h"
#include "db/tree/snapshot_list.h"
#include "db/tree/space_reserve.h"
#include "db/tree/tree.h"
#include "db/write/commit_queue.h"
#include "db/write/flusher.h"
#include "db/write/publisher.h"
#include "db/write/stall_queue.h"
#include "db/write/sync_group.h"
#include "db/write/write_gate.h"
#include "env/alarm_task.h"
#include "firn/options.h"
#include "firn/result.h"
#include "memtable/memtable.h"
#include "wal/log.h"

namespace firn {

class WritePath {
 public:
  struct Dependencies {
    SnapshotList& snapshots;
    MemoryBudget& memory;
    SpaceReserve& reserve;
    WriteController& controller;
    BackgroundError& background_error;
    WriteCounters& counters;
    Flusher& flusher;
    std::function<bool()> is_compacting;  // Whether a compaction is running or due.
    WriteGate::LifeLookup shortest_life_of;
  };
  WritePath(const EngineSetup& setup, Tree& tree, const Dependencies& uses)
      : setup_(setup), tree_(tree), uses_(uses) {}

  // Continues behind the recovered writes, in the tree's active memtable, which will be flushed
  // under `ticket`. `log` is null if the database has no WAL or is read-only.
  void Start(std::unique_ptr<Log> log, SequenceNumber last_sequence, std::uint64_t ticket);
  // Fails all later writes with kClosed, including stalled ones. Flushes still work.
  void RefuseWrites();
  // Syncs and marks the log, and rejects all later requests.
  Result<void> Close();

  Result<void> Write(CommitRequest& request, const WriteOptions& options);
  void WriteTogether(std::span<JoinedWrite* const> writes);  // See Engine.
  // For tests.
  std::size_t waiting_durable_writers() const { return sync_group_.waiting_writers(); }
  // Returns once the hold has begun, and all earlier writes are visible.
  Result<std::unique_ptr<WriteGate::Hold>> BeginHold(const Footprint& keys,
                                                     std::chrono::nanoseconds limit);
  // For writes that take several steps or a mutex, and so must wait before they start.
  WriteGate& gate() { return gate_; }
  // Makes all acknowledged writes durable.
  Result<void> Sync();
  void HideWritesUntilSync(bool hides) { hides_writes_ = hides; }  // See db/deferred_sync.h.
  // Syncs new writes within sync_interval, until Close.
  void StartPeriodicSync();
  // Records in the log that all its writes are synced, if they are.
  void MarkIdleLog();

  // Flushes the active memtable, even if it is empty.
  Result<FlushResult> FlushActive();
  // Freezes the active memtable unless a flush is pending or writes are paused. Does not wait.
  // kNoSpace leaves the state unchanged.
  Result<void> FlushSoon();

  // Reserves the sequence for all entries of a bulk load.
  Result<SequenceNumber> ReserveSequence();
  // Calls `ingest`, which puts a bulk load below the writes since its start, unless an add may have
  // read a key of its `range` since then. Adds in that range wait meanwhile. One caller at a time.
  Result<void> IngestUnlessAddedTo(const KeyRange& range,
                                   const std::function<Result<void>()>& ingest);
  // Blocks all writes and flushes, flushes the memtables, and calls `action` with the last
  // sequence. The action may raise it by an edit of the manifest, and must then raise the argument
  // too. One caller at a time.
  Result<void> RunPaused(const std::function<Result<void>(SequenceNumber& last)>& action);
  // The sequence of the last write, which may not be visible yet.
  Result<SequenceNumber> LastSequence();

  // How far the writes reflect the external log that replaces the WAL.
  Result<std::uint64_t> LastAppliedIndex();
  Result<void> NoteApplied(AppliedPoint applied);

  // Whether a non-blocking write would fit in memory.
  bool HasRoom() const {
    return !lacks_memory_.load(std::memory_order_relaxed) || FreeMemtables() > 0;
  }
  const StallQueue& stalled() const { return stalled_; }
  // See EngineForReplica::ChargeNonBlockingWrite.
  std::optional<std::chrono::nanoseconds> ChargeNonBlockingWrite(std::uint64_t bytes);

  // Call for each new version. If its range tombstones take twice their share of the memory budget,
  // range deletes are throttled while compactions retire them.
  void NoteRangeTombstones(const RangeSet& tombstones) {
    has_range_debt_.store(uses_.memory.IsRangeDebt(tombstones), std::memory_order_relaxed);
  }

  // For its upkeep; only this class appends. May be null.
  Log* log() const { return log_.get(); }

 private:
  using Requests = CommitQueue::Group;
  // The waits of one write.
  struct Stall {
    std::optional<std::uint64_t> arrival;
    std::optional<StallQueue::Turn> turn;
    int flush_waits = 0;
  };

  struct Prepared;

  Result<void> Prepare(CommitRequest& request, const WriteOptions& options, Prepared& prepared);
  Result<void> Finish(const CommitRequest& request);
  void MakeRoomInBudget(std::size_t bytes);
  Result<void> CheckReserve(const CommitRequest& request);
  Result<void> CommitWhenRoom(CommitRequest& request);
  void Commit(CommitRequest& own);
  void CommitAll(Requests requests);
  std::chrono::nanoseconds LeadRound(Requests requests);
  bool AwaitsOwnSync(const CommitRequest& request) const {
    return request.requires_log_sync && !publisher_.IsVisible(request.visible_sequence);
  }
  Result<void> TryCommit(CommitRequest& request, Stall& stall);
  Result<void> RetryCommit(CommitRequest& request, Stall& stall);
  Result<void> CommitThroughGate(CommitRequest& own, Stall& stall);
  bool MustStall(std::size_t bytes) const;
  Result<void> AwaitMemory(std::size_t bytes, Stall& stall);
  Result<void> AwaitResume(const AddCheck* adds = nullptr);
  bool IsIngestingAt(const AddCheck* adds) const FIRN_REQUIRES(pause_mutex_);
  void Resume(SequenceNumber last);
  void ThrottleWriter(std::uint64_t bytes);
  void ThrottleRangeDeletes(std::string_view operations);
  void CountDelay(const WriteController::Delay& delay);
  Result<void> SyncLog();
  bool HasUnsyncedWrites() const;
  void SyncInBackground();
  Result<void> RunExclusively(const std::function<Result<void>()>& action);
  // After kNoSpace from the log, frees what it can. Returns whether a retry may succeed.
  bool FreeSpaceFor(const Error& error);
  void StopUnlessFull(const Error& error);

  // Commit leader only.
  std::size_t CommitLeading(Requests requests);
  bool PassesAddCheck(CommitRequest& request);
  bool HasOpenBulkLoad();
  bool TryAddDuringLoad(const AddCheck& adds);
  Result<void> CommitRecord(Requests requests);
  Result<bool> MakeRoom(Requests requests);
  Result<void> TakeDiskSpace(const CommitRequest& request);
  void ChargeWrites();
  void ChargeNewSegment();
  bool IsNearReserve(std::uint64_t needed) const;
  void UpdateReserveFor(std::uint64_t needed);
  bool HasRoomForNextSegment(std::uint64_t needed) const;
  void EncodeRecord(Requests requests);
  Result<void> AppendToLog(bool awaits_sync);
  void Insert(const CommitRequest& request, const InsertionPoint& expected);
  void RecordChange(SequenceNumber first, std::string_view operations);
  void Publish(Requests requests);
  Result<void> SwitchMemtable();
  // Returns the ticket for Flusher::Await.
  Result<std::uint64_t> BeginFlush();
  void SkipTo(SequenceNumber last);
  bool WouldOverflow(std::size_t bytes) const;
  // How many the memory budget allows beside the frozen ones. For any thread.
  std::size_t FreeMemtables() const;
  // What the active memtable may still take. For any thread.
  std::size_t RoomBytes() const;
  // Whether a write of `bytes` must wait for a flush. For any thread.
  bool NeedsFlush(std::size_t bytes) const { return FreeMemtables() == 0 && bytes >= RoomBytes(); }
  std::uint64_t UserBytes() const {
    return uses_.counters.user_bytes.load(std::memory_order_relaxed);
  }

  const EngineSetup& setup_;
  Tree& tree_;
  const Dependencies uses_;
  std::unique_ptr<Log> log_;
  CommitQueue queue_;
  SyncGroup sync_group_{[this](Requests requests) { return LeadRound(requests); }};
  UnixTime watchers_reminded_at_{0};
  Publisher publisher_{
      uses_.snapshots.latest_sequence(),
      setup_.options.change_retention().count() > 0 ? &uses_.snapshots.watchers() : nullptr};
  StallQueue stalled_{setup_.scheduler()};
  WriteGate gate_{setup_.scheduler(), uses_.shortest_life_of};

  // Accessed only by the commit leader.
  std::shared_ptr<Memtable> active_;
  std::uint64_t active_ticket_ = 1;
  std::uint64_t user_bytes_at_switch_ = 0;
  std::uint64_t charged_user_bytes_ = 0;  // Already deducted from the room on the disk.
  WalNumber charged_segment_;
  std::uint64_t last_memtable_user_bytes_ = 0;  // In the last one that was full.
  std::uint64_t last_sequence_ = 0;
  SequenceNumber last_bulk_load_;  // Its reserved sequence, or 0 if all loads have ended.
  AppliedPoint applied_;
  const CommitRequest* last_of_round_ = nullptr;  // While CommitAll runs.
  bool is_closing_ = false;
  bool closed_ = false;
  std::vector<std::string_view> append_parts_;  // The record, for the log and the observer.
  std::vector<char> append_heads_;
  std::vector<InsertionPoint> insertion_points_;  // One per request in the record.

  // Read by writers before they commit.
  std::atomic<bool> lacks_memory_{false};  // At the last commit, frozen memtables had all of it.
  std::atomic<bool> has_range_debt_{false};
  std::atomic<bool> hides_writes_{false};
  std::atomic<std::uint64_t> appended_{0};  // Total records appended.
  std::atomic<std::uint64_t> synced_{0};    // appended_ at the start of the last successful sync.

  Mutex pause_mutex_;
  ConditionVariable resumed_;
  // Set by the commit leader, and cleared under the mutex.
  std::atomic<bool> is_paused_{false};
  // Spans the keys of all adds since there was no open bulk load.
  std::optional<KeyRange> added_ FIRN_GUARDED_BY(pause_mutex_);
  const KeyRange* ingested_ FIRN_GUARDED_BY(pause_mutex_) = nullptr;

  Alarm sync_alarm_;
  AlarmTask syncer_{setup_.scheduler(), kWalSyncLane, sync_alarm_, [this] {
                      SyncInBackground();
                      return Alarm::kNever;
                    }};
};

}  // namespace firn
