// SPDX-License-Identifier: Apache-2.0
//
// One open database. Engine serves reads (read_path.cc) and connects these components, none of
// which knows it:
//
//   WritePath         commits writes to the log and the active memtable
//   Flusher           writes frozen memtables to level 0
//   Compactor         compacts tables into deeper levels
//   Follower          in a reader, replaces those three and tracks another process's writes
//   Scrubber          rereads the files to find damage
//   Tree              holds the visible memtables and tables; flushes and compactions change it
//   MemoryBudget      divides memory among memtables, cache and compactions
//
// AfterInstall reacts to changes of the tree, and Tick does periodic work.
//
// firn::Database and its handles, such as SnapshotHandle, are thin wrappers with shared ownership.
// A closed database therefore stays readable for remaining iterators, snapshots and pinned values,
// and its LOCK is held until the last of them is gone. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/fork.h"
#include "db/background_error.h"
#include "db/commit_queue.h"
#include "db/compaction/write_controller.h"
#include "db/compactor.h"
#include "db/counters.h"
#include "db/database_iterator.h"
#include "db/engine_setup.h"
#include "db/event_log.h"
#include "db/file_jobs.h"
#include "db/flusher.h"
#include "db/health_reporter.h"
#include "db/keyspaces.h"
#include "db/lanes.h"
#include "db/load_meter.h"
#include "db/memory_budget.h"
#include "db/point_read.h"
#include "db/publisher.h"
#include "db/scrubber.h"
#include "db/snapshot_list.h"
#include "db/space_reserve.h"
#include "db/tree.h"
#include "db/write_path.h"
#include "env/scheduler.h"
#include "firn/database.h"
#include "wal/log.h"

namespace firn {

class Follower;
class FollowSource;

// The result of a point read, with its trace.
struct TracedRead {
  std::optional<std::string> value;
  SequenceNumber sequence;  // The write that produced the value.
  ReadTrace trace;
};

// What opening has found, besides the tree.
struct Recovered {
  SequenceNumber last_sequence;
  std::uint64_t active_ticket = 1;
  LogSetup log;                      // Continues the replayed log.
  std::vector<std::string> orphans;  // Files that nothing refers to.
  std::chrono::seconds stored_change_retention{0};
  bool has_skipped_sequences = false;  // See SkipLostSequences.
};

class Engine : public std::enable_shared_from_this<Engine> {
 public:
  // Like Database::Open, in the given environment.
  static Result<std::shared_ptr<Engine>> Open(Environment environment, const std::string& directory,
                                              const Options& options);
  ~Engine();

  // The last two steps of Open (open.h). Create starts nothing, and its engine fails every call
  // with kClosed until Start.
  static std::shared_ptr<Engine> Create(EngineSetup setup, std::unique_ptr<MemoryBudget> memory,
                                        Tree::Start tree);
  Result<void> Start(Recovered recovered);
  // Instead of Start, makes an empty engine a reader (open_reader.h).
  Result<void> StartFollowing(std::unique_ptr<FollowSource> source,
                              std::chrono::milliseconds poll_interval);
  // Null unless this is a reader.
  Follower* follower() const { return follower_.get(); }

  Result<void> Close();
  bool IsOpen() const { return is_open_.load(std::memory_order_relaxed) && !is_inherited(); }
  Result<void> CheckOpen() const { return IsOpen() ? Result<void>() : ClosedError(); }

  Result<void> Write(CommitRequest& request, const WriteOptions& options) {
    return IsOpen() ? writes_.Write(request, options) : ClosedError();
  }
  Result<void> Sync() { return IsOpen() ? writes_.Sync() : ClosedError(); }
  // See Database::SetOptions.
  Result<void> SetOptions(const MutableOptions& changed);

  Result<TracedRead> Get(std::string_view key, const ReadOptions& options) const;
  // Like Get, but returns nullopt if the read needs disk I/O.
  Result<std::optional<TracedRead>> GetInMemory(std::string_view key,
                                                const Snapshot* snapshot = nullptr) const;
  Result<std::optional<PinnedValue>> GetPinned(std::string_view key,
                                               const ReadOptions& options) const;
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys,
                                                           const ReadOptions& options) const;
  // Like MultiGet for keys with history, each at its own sequence, which an open snapshot must pin.
  // Returns only the leading values that fit in `bytes_max`, but at least one.
  Result<std::vector<std::optional<std::string>>> MultiGetAt(
      std::span<const std::string_view> keys, std::span<const SequenceNumber> sequences,
      std::size_t bytes_max) const;
  // Reads in a transaction's view, at its snapshot.
  Result<std::optional<std::string>> GetIn(const View& view, std::string_view key,
                                           SequenceNumber as_of, ReadSet& reads) const;
  Iterator NewIterator(const ScanOptions& options) const {
    return Iterator(NewSequencedIterator(options));
  }
  // Like NewIterator, but also exposes each row's sequence. If `usable` is an error, the iterator
  // is empty and reports it. A transaction passes its own `view`.
  std::unique_ptr<internal::DatabaseIterator> NewSequencedIterator(
      const ScanOptions& options, ScanScope scope = ScanScope::kAll, Result<void> usable = {},
      std::shared_ptr<const View> view = nullptr) const;
  Snapshot TakeSnapshot() const;
  // Returns a historical snapshot, which is exact only for keys with history (version_filter.h).
  // Returns nullopt if the sequence is no longer retained or not yet reached.
  std::optional<Snapshot> SnapshotAt(SequenceNumber sequence) const;
  // Call before the first write with history. Afterwards, retention follows the flushed replica
  // state (Environment::retention).
  void SetRetention(Retention retention);
  // Reports that the replica state last written needs only this much history. The rest is reclaimed
  // in the background, even without further writes.
  void NoteHistoryTrimmed(Retention retention);
  // See Environment::allows_blob_files.
  void AllowBlobFiles() { tree_.blob_files().Open(); }
  bool has_met_large_values() const { return tree_.blob_files().was_asked(); }
  StoreSize store_size() const { return compactor_.store_size(); }

  Keyspaces& keyspaces() { return keyspaces_; }
  const Tree& tree() const { return tree_; }

  // Bulk load: reserves the sequence for all entries, and ingests the tables. IngestTables returns
  // false if the entries must use the normal write path. It clears `tables` once the tree owns
  // their files, or may own them after an error.
  Result<SequenceNumber> ReserveSequence() {
    return IsOpen() ? writes_.ReserveSequence() : ClosedError();
  }
  Result<bool> IngestTables(std::vector<TableMeta>& tables, SequenceNumber sequence,
                            const Keyspaces::Reference& keyspace);
  // Hides all later commits until ReleaseHold, which blocks other writers. For atomic writes that
  // are too large for one batch.
  Result<std::uint64_t> HoldBack() { return writes_.HoldBack(); }
  // Returns once all earlier commits are visible.
  Result<void> ReleaseHold(std::uint64_t hold) { return writes_.ReleaseHold(hold); }

  Result<FlushResult> Flush();
  Result<CompactionResult> CompactRange(const ScanOptions& range);
  Result<CompactionResult> CompactLevel(int level);
  // Like Database::Checkpoint, and returns the applied point of the copy. With `cold`, tables that
  // are only in the archive are not downloaded, but opened. They stay readable after a compaction.
  using ColdTables = std::map<std::string, std::shared_ptr<const ReadableFile>>;  // By name.
  Result<AppliedPoint> Checkpoint(const std::string& directory, ColdTables* cold = nullptr);
  // See Database::Backup.
  Result<BackupInfo> Backup(const std::string& folder);
  Result<std::uint64_t> Verify() const;
  // Opens side by side the tables that a scan of `prefix` would open one after another as it
  // starts.
  void OpenTablesAt(std::string_view prefix) const;
  // See Database::SetScrub.
  Result<void> SetScrub(const ScrubOptions& options);
  ScrubStatus GetScrubStatus() const;
  // Returns the first known damage as kCorruption that names the file: a live table that a reader
  // or the scrub found corrupt, missing or unreadable, one that holds lost blocks, or a damaged
  // manifest or SUPER. A table stops counting when it is removed. One atomic load if all is well.
  std::optional<Error> damage() const {
    return tree_.damage().empty() ? std::nullopt : tree_.damage().First(*tree_.version());
  }
  // Records damage that the caller found. It stays until the database is closed.
  void NoteDamage(const Error& error) { tree_.damage().NoteOther(error); }

  Result<RangeEstimate> Estimate(const ScanOptions& range) const;

  std::vector<LevelInfo> Levels() const;
  std::vector<BlobFileInfo> BlobFiles() const;
  Statistics GetStatistics() const;
  // How far the tables reflect the external log that replaces the WAL.
  AppliedPoint Applied() const { return tree_.version()->applied(); }
  std::uint64_t AppliedIndex() const { return Applied().index; }
  // Advances the applied point for log entries that write nothing. For replicas, which write from
  // one thread.
  Result<void> NoteApplied(AppliedPoint applied) {
    return IsOpen() ? writes_.NoteApplied(std::move(applied)) : ClosedError();
  }
  // See WritePath::FlushSoon.
  Result<void> FlushSoon() { return writes_.FlushSoon(); }
  // Whether a non-blocking write would fit in memory.
  bool HasRoom() const { return writes_.HasRoom(); }
  // Returns how long the caller should hold back its next write because compaction is behind.
  std::optional<std::chrono::nanoseconds> ChargeNonBlockingWrite(std::uint64_t bytes) {
    return writes_.ChargeNonBlockingWrite(bytes);
  }
  // Counts time that a non-blocking writer has waited for HasRoom.
  void NoteStall(std::chrono::nanoseconds waited, bool has_ended) {
    Add(write_counters_.delays, has_ended ? 1 : 0);
    Add(write_counters_.delay_memtables_ns, static_cast<std::uint64_t>(waited.count()));
  }
  // Freezes memtables of this size from now on; at most a quarter of the budget.
  void SetMemtableBytes(std::size_t bytes) { memory_->SetMemtableBytes(bytes); }

  // Whether this process was forked from the one that opened the database.
  bool is_inherited() const { return mark_.is_inherited(); }
  std::shared_ptr<const View> CurrentViewReference() const { return tree_.view().Get(); }
  std::chrono::milliseconds UnixNow() const { return setup_.UnixNow(); }
  const Clock& clock() const { return setup_.scheduler().clock(); }
  std::uint64_t write_count() const {
    return write_counters_.writes.load(std::memory_order_relaxed);
  }
  // The latest visible sequence.
  SequenceNumber LatestSequence() const {
    return follower_ == nullptr ? snapshots_.latest() : tree_.ReadableSequence();
  }
  // Whether background work hit a full disk and has not succeeded since.
  bool lacks_space() const { return background_error_.no_space().has_value(); }
  // Whether only the reserve is left. The owner of an external log should accept only deletes.
  bool is_low_on_space() const { return reserve_.is_low(); }
  // See SpaceReserve::AttachLog.
  void AttachLogReserve(std::shared_ptr<ReserveFiles> files) {
    reserve_.AttachLog(std::move(files));
  }
  // kReadOnly once a write or sync has failed.
  Result<void> CheckWritable() const { return background_error_.CheckWritable(); }
  const Options& options() const { return setup_.options; }
  const std::shared_ptr<FileSystem>& files() const { return setup_.environment.files; }
  EngineObserver* observer() const { return setup_.environment.observer.get(); }  // May be null.
  MemoryBudget& memory() const { return *memory_; }
  // kCorruption when an invariant of the tree, or between it and the directory, is broken.
  Result<void> CheckInvariants() const;

 private:
  class MultiGetCall;

  Engine(EngineSetup setup, std::unique_ptr<MemoryBudget> memory, Tree::Start tree);
  void StartBackgroundWork();
  Result<void> PersistChangeLog(std::chrono::seconds stored_retention, bool has_skipped);

  // Runs after every change to the tree, on the same thread and before the next change.
  void AfterInstall(const TreeChange& change);
  void FollowReplica(const AppliedPoint& applied);
  // Runs periodically on the timer thread.
  void Tick();
  void ReleaseSpareSegments();
  Result<void> ShrinkLog();
  void FlushDeletes();
  void UpdateReserve();
  void UpdateBackpressure();
  // Prefaults memtable and log pages on a separate lane. Otherwise a writer waits for the kernel to
  // zero each page and allocate it in the file, which takes as long as ten writes.
  void PrepareMemory();

  [[gnu::cold]] Error ClosedError() const;
  std::size_t UnflushedBytes() const;
  Result<void> FlushBeforeClosing();
  FileJobLimits file_job_limits() const {
    return {.scheduler = setup_.scheduler(),
            .memory_budget_bytes = memory_->budget(),
            .leaves_threads = !setup_.options.read_only};
  }
  // Links a table under another path, or returns false to have it copied.
  using TableLinker = std::function<Result<bool>(const std::string& from, const std::string& to)>;
  // Returns a version that holds every acknowledged write.
  Result<std::shared_ptr<const Version>> FlushForCopy();
  // Returns the bytes of the tables that it copied.
  Result<std::uint64_t> CopyTo(const std::string& directory, const Version& version,
                               const TableLinker& link) const;

  // The read path (read_path.cc).
  Result<void> CheckReadable(const Snapshot* snapshot) const;
  // Returns the View to read, and sets `sequence`.
  ViewHold HoldForRead(const Snapshot* snapshot, SequenceNumber& sequence) const;
  Result<Found> Find(std::string_view key, const ReadOptions& options, ReadContext& read_context,
                     ReadTrace& trace) const;
  // Resolves the newest version to a value, or nullopt if it is deleted or expired.
  Result<Found> ValueOf(const View& view, const Lookup& lookup, const Found& newest,
                        ReadContext& read_context) const;
  void CountRead(const ReadTrace& trace, bool found) const;

  const ProcessMark mark_;
  const EngineSetup setup_;
  const std::unique_ptr<MemoryBudget> memory_;
  BackgroundError background_error_;
  mutable SnapshotList snapshots_;
  Tree tree_;
  WriteController controller_{setup_.limits, setup_.scheduler().clock()};
  SpaceReserve reserve_{setup_, background_error_};
  WriteCounters write_counters_;
  EventLog events_{setup_};
  Flusher flusher_;
  Compactor compactor_;
  WritePath writes_;

  // Starts a new cache line, because readers use what follows.
  alignas(64) Keyspaces keyspaces_{*this, *setup_.codecs, setup_.merges.get()};
  mutable ReadCounters read_counters_;
  Scrubber scrubber_{setup_, tree_, memory_->cache()};
  RepeatingTask preparer_{setup_.scheduler(), kPrepareLane, [this] { PrepareMemory(); }};

  std::atomic<bool> is_open_{false};
  std::atomic<bool> history_trimmed_{false};
  std::optional<TimerId> timer_;
  LoadMeter load_;  // Timer thread only.
  std::atomic<bool> is_silent_{false};
  bool may_shrink_log_ = true;
  HealthReporter health_;
  std::unique_ptr<Follower> follower_;
};

}  // namespace firn
