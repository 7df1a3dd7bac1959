// SPDX-License-Identifier: Apache-2.0
//
// One open database, as the rest of Firn sees it. A PrimaryEngine owns its directory, and a
// ReaderEngine follows another process's writes. Both use one ReadPath, so reads are not virtual.
//
// firn::Database and its handles, such as SnapshotHandle, are thin wrappers with shared ownership.
// A closed database therefore stays readable for remaining iterators and snapshots, and its LOCK
// is held until the last of them is gone. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/engine_for_replica.h"
#include "db/read/read_mode.h"
#include "db/read/read_trace.h"
#include "db/tree/environment.h"
#include "db/version/applied_point.h"
#include "db/write/commit_request.h"
#include "firn/database.h"

namespace firn {

class Keyspaces;
struct EngineCore;
struct SnapshotPoint;
struct TimeRecord;
struct View;

class Engine : public std::enable_shared_from_this<Engine> {
 public:
  // Like Database::Open, in the given environment.
  static Result<std::shared_ptr<Engine>> Open(Environment environment, const std::string& directory,
                                              const Options& options);
  virtual ~Engine();

  Result<void> Close();
  bool IsOpen() const;
  Result<void> CheckOpen() const;
  // Whether this process was forked from the one that opened the database.
  bool is_inherited() const;

  Result<TracedRead> Get(std::string_view key, const ReadOptions& options,
                         ReadMode mode = ReadMode::kValues) const;
  // Like Get, but returns nullopt if the read needs disk I/O.
  Result<std::optional<TracedRead>> GetInMemory(std::string_view key,
                                                const Snapshot* snapshot = nullptr,
                                                ReadMode mode = ReadMode::kValues) const;
  // Whether any table has left the disk. Does not block.
  bool has_cold_tables() const;
  Result<std::optional<PinnedValue>> GetPinned(std::string_view key,
                                               const ReadOptions& options) const;
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys,
                                                           const ReadOptions& options,
                                                           ReadMode mode = ReadMode::kValues) const;
  // Like MultiGet for keys with history, each at its own sequence, which an open snapshot must pin.
  // Returns only the leading values that fit in `bytes_max`, but at least one.
  Result<std::vector<std::optional<std::string>>> MultiGetAt(
      std::span<const std::string_view> keys, std::span<const SequenceNumber> sequences,
      std::size_t bytes_max, ReadCaching caching) const;
  Iterator NewIterator(const ScanOptions& options) const;
  // Like NewIterator, but also exposes each row's sequence.
  std::unique_ptr<internal::DatabaseIterator> NewSequencedIterator(
      const ScanOptions& options) const;
  virtual Snapshot TakeSnapshot() const = 0;
  // Returns a historical snapshot, which is exact only for keys with history (version_filter.h).
  // Returns nullopt if the sequence is no longer retained or not yet reached.
  std::optional<Snapshot> SnapshotAt(SequenceNumber sequence) const;
  // The latest visible sequence.
  virtual SequenceNumber LatestSequence() const = 0;
  // Whether no write has had this sequence yet, not even one that is still invisible. A reader
  // cannot know that, and returns false.
  virtual Result<bool> IsUnassigned(SequenceNumber sequence) = 0;
  Result<RangeEstimate> Estimate(const ScanOptions& range) const;

  // A reader fails these with kReadOnly.
  virtual Result<void> Write(CommitRequest& request, const WriteOptions& options) = 0;
  // Makes independent writes in this order, with one sync. It leaves out any that would delay the
  // others, because it needs a flush, a cold value or a held key. A reader leaves out all.
  virtual void WriteTogether(std::span<JoinedWrite* const> /*writes*/) {}
  virtual Result<void> Sync() = 0;
  virtual Result<BulkLoad> BeginBulkLoad(std::shared_ptr<internal::Keyspace> keyspace) = 0;
  virtual Result<FlushResult> Flush() = 0;
  virtual Result<CompactionResult> CompactRange(const ScanOptions& options) = 0;
  virtual Result<CompactionResult> CompactLevel(int level) = 0;
  virtual Result<BackupInfo> Backup(const std::string& folder) = 0;
  virtual Result<void> SetScrub(const ScrubOptions& options) = 0;
  // Like Database::Checkpoint, and returns the applied point of the copy. With `cold`, tables that
  // are cold, or may become so at any time, are only opened. They stay readable after a compaction.
  using ColdTables = std::map<std::string, std::shared_ptr<const ReadableFile>>;  // By name.
  Result<AppliedPoint> Checkpoint(const std::string& directory, ColdTables* cold = nullptr) {
    return CheckpointTo(directory, cold);
  }

  virtual Result<void> SetOptions(const MutableOptions& changed);
  // Freezes memtables of this size from now on; at most a quarter of the budget.
  void SetMemtableBytes(std::size_t bytes);

  Result<std::uint64_t> Verify() const;
  // kCorruption when an invariant of the tree, or between it and the directory, is broken.
  virtual Result<void> CheckInvariants() const;
  virtual ScrubStatus GetScrubStatus() const = 0;
  // Returns the first known damage as kCorruption that names the file: a live table that a reader
  // or the scrub found corrupt, missing or unreadable, one that holds lost blocks, or a damaged
  // manifest or SUPER. A table stops counting when it is removed. One atomic load if all is well.
  std::optional<Error> damage() const;

  std::vector<LevelInfo> Levels() const;
  std::vector<BlobFileInfo> BlobFiles() const;
  virtual Statistics GetStatistics() const;
  // How far the tables reflect the external log that replaces the WAL.
  AppliedPoint Applied() const;
  std::uint64_t AppliedIndex() const { return Applied().index; }
  // For tools that inspect memtables and tables.
  std::shared_ptr<const View> CurrentViewReference() const;

  // Not for a reader.
  EngineForReplica& for_replica() const;
  Keyspaces& keyspaces() const;

  const Options& options() const;
  const std::shared_ptr<FileSystem>& files() const;
  EngineObserver* observer() const;  // May be null.
  const Clock& clock() const;
  // The database's own time (base/elapsed_time.h), in which all stored times are.
  std::chrono::milliseconds UnixNow() const;
  // Add it to a stored time to get the wall clock's, which users give and get.
  std::chrono::milliseconds WallOffset() const;
  // Replaces the database's time by that of another copy, whose writes it is about to apply.
  void ContinueTime(const TimeRecord& time);

  EngineCore& core() const { return *core_; }

 protected:
  explicit Engine(std::unique_ptr<EngineCore> core);

  // Adopts a sequence from the SnapshotList. If `view` is null, reads use the current one.
  Snapshot SnapshotOf(const SnapshotPoint& taken, std::shared_ptr<const View> view) const;
  static Error ScrubNeedsWriter();

 private:
  // Ends all background work, once. Every Close calls it.
  virtual Result<void> Stop() = 0;
  virtual Result<AppliedPoint> CheckpointTo(const std::string& directory, ColdTables* cold) = 0;

  const std::unique_ptr<EngineCore> core_;
};

}  // namespace firn
