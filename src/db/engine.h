// SPDX-License-Identifier: Apache-2.0
//
// One open database: its parts, wired together. Each part is given by its constructor what it uses:
//
//   WritePath   commits writes to the log and the active memtable
//   Flusher     writes frozen memtables as tables of level 0
//   Compactor   merges tables, and moves them down
//   ReadPath    looks for keys and scans
//   Tree        holds the memtables and tables that readers see; flushes and merges change it
//   MemoryBudget  divides memory among memtables, cache and merges
//
// What follows a change of the tree is in AfterInstall, what happens from time to time in Tick.
//
// Everything public (firn::Database and its handles) is a thin face over this class; handles share
// ownership of it, so that a closed database stays readable for the iterators, snapshots and pinned
// values that are still around, and its LOCK is held until the last of them is gone. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/fork.h"
#include "db/background_error.h"
#include "db/compactor.h"
#include "db/engine_setup.h"
#include "db/event_log.h"
#include "db/flusher.h"
#include "db/keyspaces.h"
#include "db/memory_budget.h"
#include "db/read_path.h"
#include "db/space_reserve.h"
#include "db/tree.h"
#include "db/write_path.h"
#include "env/scheduler.h"
#include "firn/database.h"
#include "wal/log.h"

namespace firn {

// --- Engine.

class Engine : public std::enable_shared_from_this<Engine> {
 public:
  // Ends an engine, but not in a forked child: there its threads are missing, its mutexes may be
  // locked for ever, and its files are the parent's.
  struct EngineDeleter {
    void operator()(Engine* engine) const;
  };

  // As Database::Open, on the given seams.
  static Result<std::shared_ptr<Engine>> Open(Environment environment, const std::string& directory,
                                              const Options& options);
  ~Engine();

  Result<void> Close();
  bool IsOpen() const;
  Result<void> CheckOpen() const;

  Result<void> Write(CommitRequest& request, const WriteOptions& options);
  Result<void> Sync();
  // As Database::SetOptions.
  Result<void> SetOptions(const ChangedOptions& changed);

  Result<TracedRead> Get(std::string_view key, const ReadOptions& options) const;
  // As Get, where memory holds all that it needs. Nothing: the disk is needed.
  Result<std::optional<TracedRead>> GetInMemory(std::string_view key,
                                                const Snapshot* snapshot = nullptr) const;
  Result<std::optional<PinnedValue>> GetPinned(std::string_view key,
                                               const ReadOptions& options) const;
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys,
                                                           const ReadOptions& options) const;
  Iterator NewIterator(const ScanOptions& options) const;
  // The same, and tells of each row the sequence of the write that made it.
  std::unique_ptr<internal::DatabaseIterator> NewSequencedIterator(
      const ScanOptions& options) const;
  Snapshot TakeSnapshot() const;
  // A state of the past, in which the keys that have one are as they were then (version_filter.h);
  // of others versions may be missing. Nothing when it is no longer kept, or not there yet.
  std::optional<Snapshot> SnapshotAt(SequenceNumber sequence) const;
  // Before the first write that has a past. From then on, what is kept follows the state of the
  // replica that is in tables (Environment::retention).
  void SetRetention(Retention retention);
  // The replica's state keeps less of the past than before: it comes to tables soon, so that the
  // space is given back also when nobody writes any more.
  void NotePastGivenUp() { gives_up_past_.store(true); }

  // As those of Database.
  void LookForKeyspaces() { keyspaces_.LookFor(*this); }
  Result<Keyspaces::Reference> OpenKeyspace(std::string_view name);
  Result<void> SetKeyspaceOptions(std::string_view name, const KeyspaceOptions& options);
  Result<void> DropKeyspace(std::string_view name);
  // Empty when there is none of this number.
  std::string KeyspaceName(std::uint32_t number) { return keyspaces_.NameOf(*this, number); }
  // Of a handle of the database, or of a keyspace.
  std::unique_ptr<internal::DatabaseIterator> NewScopedIterator(const ScanOptions& options,
                                                                ScanScope scope,
                                                                Result<void> usable) const;

  // For a bulk load: the sequence of all its entries, and what puts its tables into the tree where
  // they belong. False: they can be nowhere, and have to be written like others. `tables` is
  // emptied when the tree has them, or may have them after an error: then their files are not the
  // caller's.
  Result<SequenceNumber> ReserveSequence();
  Result<bool> InstallLoaded(std::vector<TableMeta>& tables, SequenceNumber sequence,
                             const Keyspaces::Reference& keyspace);
  // As those of WritePath.
  Result<std::uint64_t> HoldBack() { return write_path_.HoldBack(); }
  Result<void> Show(std::uint64_t hold) { return write_path_.Show(hold); }
  TableOutput::Setup output_setup() const { return tree_.output_setup(); }
  std::string PathOf(const TableName& table) const { return tree_.PathOf(table); }
  Result<std::shared_ptr<const Table>> OpenTable(const TableName& table) const {
    return tree_.OpenTable(table);
  }

  // In a view that a transaction has made; its snapshot is in the options. With an error in
  // `usable` the iterator stays empty and shows that.
  Result<std::optional<std::string>> GetIn(const std::shared_ptr<const View>& view,
                                           std::string_view key, const Snapshot& snapshot,
                                           ReadSet& reads) const;
  std::unique_ptr<internal::DatabaseIterator> NewIteratorIn(std::shared_ptr<const View> view,
                                                            const ScanOptions& options,
                                                            ScanScope scope,
                                                            Result<void> usable) const;

  Result<FlushResult> Flush();
  Result<CompactionResult> CompactRange(const ScanOptions& range);
  Result<CompactionResult> CompactLevel(int level);
  // As Database::Checkpoint; tells up to where the copy holds the log that stands in for the WAL.
  Result<AppliedPoint> Checkpoint(const std::string& directory);
  // As Database::Backup.
  Result<BackupInfo> Backup(const std::string& folder);
  Result<std::uint64_t> Verify() const;

  Result<RangeEstimate> Estimate(const ScanOptions& range) const;

  std::vector<LevelInfo> Levels() const;
  Statistics GetStatistics() const;
  // How much of the log that stands in for the WAL is in tables.
  AppliedPoint Applied() const;
  std::uint64_t AppliedIndex() const { return Applied().index; }
  // For a replica, whose writes come from one thread. Entries of its log that write nothing move
  // the point too.
  Result<void> NoteApplied(AppliedPoint applied);
  // Whether a write that must not wait finds room in memory.
  bool HasRoom() const { return write_path_.HasRoom(); }
  // Freezes memtables of this size from now on; at most a quarter of the budget.
  void SetMemtableBytes(std::size_t bytes) { memory_->SetMemtableBytes(bytes); }

  // Whether this process was forked from the one that opened the database.
  bool is_inherited() const { return mark_.is_inherited(); }
  std::shared_ptr<const View> CurrentViewReference() const { return tree_.view().Get(); }
  // What a handle holds so that nobody else opens the directory under it.
  std::shared_ptr<const FileLock> LockReference() const { return tree_.view().Hold().lock; }
  std::chrono::milliseconds UnixNow() const { return setup_.UnixNow(); }
  const Clock& clock() const { return setup_.scheduler().clock(); }
  // Of the latest write that readers see.
  SequenceNumber LatestSequence() const { return snapshots_.latest(); }
  // Whether background work has met a full disk and not succeeded since.
  bool lacks_space() const { return background_error_.no_space().has_value(); }
  const Options& options() const { return setup_.options; }
  const std::shared_ptr<FileSystem>& files() const { return setup_.environment.files; }
  const MemoryBudget& memory() const { return *memory_; }
  // kCorruption when an invariant of the tree, or between it and the directory, is broken.
  Result<void> CheckInvariants() const;

 private:
  friend class Opener;

  // All members are made, and nothing runs yet.
  Engine(EngineSetup setup, std::unique_ptr<MemoryBudget> memory, Tree::Start tree);
  // The last step of opening: writing and background work may start.
  struct Start {
    std::unique_ptr<Log> log;  // Null without a WAL.
    WritePath::Start writing;
  };
  void Begin(Start start);

  // Follows every change of the tree, on the thread that made it and before the next change.
  void AfterInstall(const TreeChange& change);
  void FollowReplica(const AppliedPoint& applied);
  // Every few milliseconds, on the thread of timers.
  void Tick();
  void ReportChanges();
  bool IsIdle();
  void FlushDeletes(bool idle);
  // What writers and the log come to next, on a lane of its own: who comes to unprepared memory
  // waits for the kernel to zero it and to book it on the file, which takes as long as ten writes.
  void PrepareMemory();

  std::size_t UnflushedBytes() const;
  Result<void> FlushBeforeClosing();
  Result<void> FlushActive();
  // Links or copies a table under another path.
  using TableCopier = std::function<Result<void>(const std::string& from, const std::string& to)>;
  // Returns a version that holds every acknowledged write.
  Result<std::shared_ptr<const Version>> FlushForCopy();
  Result<void> CopyTo(const std::string& directory, const Version& version,
                      const TableCopier& copy) const;
  Result<void> CheckReadable(const Snapshot* snapshot) const;
  Result<void> CheckRequest(const CommitRequest& request, const WriteOptions& options) const;
  static Result<void> CheckOperations(CommitRequest& request);
  Result<void> WriteOperands(CommitRequest& request, Durability durability);
  void FreeDeletedRanges(std::string_view operations);

  const ProcessMark mark_;
  const EngineSetup setup_;
  const std::unique_ptr<MemoryBudget> memory_;
  BackgroundError background_error_;
  mutable SnapshotList snapshots_;
  Tree tree_;
  WriteController controller_;
  SpaceReserve space_reserve_;
  WriteCounters write_counters_;
  EventLog events_{setup_};
  std::unique_ptr<Log> log_;
  Flusher flusher_;
  Compactor compactor_;
  WritePath write_path_;
  Keyspaces keyspaces_{*setup_.codecs, setup_.merges.get()};
  ReadPath read_path_;
  RepeatingTask preparer_{setup_.scheduler(), Lane::kPrepare, [this] { PrepareMemory(); }};

  std::atomic<bool> is_open_{false};
  std::atomic<bool> gives_up_past_{false};
  std::optional<TimerId> timer_;
  // Of the timer: writes as of the tick that saw the last one, and when that was.
  std::uint64_t writes_seen_ = 0;
  bool was_idle_ = false;
  std::chrono::nanoseconds last_write_seen_{0};
  // Of the timer too: what was reported.
  bool had_no_space_ = false;
  bool had_stopped_ = false;
  std::chrono::nanoseconds delays_seen_at_{0};
  std::array<std::uint64_t, 3> delays_seen_{};
};

}  // namespace firn

namespace firn::internal {

// --- Snapshot handle.
//
// What a firn::Snapshot holds. As an iterator, it shares ownership of what it reads and of the
// directory's lock, so that it may outlive the Database it came from, and nobody changes the files
// under it.

class SnapshotHandle {
 public:
  SnapshotHandle(std::shared_ptr<const Engine> engine, SnapshotList& list)
      : engine_(std::move(engine)),
        lock_(engine_->LockReference()),
        list_(list),
        sequence_(list.Take()) {}
  // Of a sequence that the list has taken.
  SnapshotHandle(std::shared_ptr<const Engine> engine, SnapshotList& list, SequenceNumber taken)
      : engine_(std::move(engine)),
        lock_(engine_->LockReference()),
        list_(list),
        sequence_(taken) {}
  ~SnapshotHandle() { list_.Release(sequence_); }
  SnapshotHandle(const SnapshotHandle&) = delete;
  SnapshotHandle& operator=(const SnapshotHandle&) = delete;

  SequenceNumber sequence() const { return sequence_; }
  const Engine* engine() const { return engine_.get(); }

 private:
  const std::shared_ptr<const Engine> engine_;
  const std::shared_ptr<const FileLock> lock_;
  SnapshotList& list_;
  const SequenceNumber sequence_;
};

}  // namespace firn::internal
