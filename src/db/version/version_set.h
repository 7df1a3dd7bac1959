// SPDX-License-Identifier: Apache-2.0
//
// VersionSet holds the current Version and makes the next one durable. It owns the manifest and
// SUPER, and allocates the numbers of the tables that TableOutput writes. Every change syncs the
// files, the directory, the edit and SUPER, in that order, before any obsolete file is deleted.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/elapsed_time.h"
#include "base/mutex.h"
#include "db/version/manifest.h"
#include "db/version/superblock.h"
#include "db/version/version.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

class VersionSet {
 public:
  // Creates an empty version set. Writes nothing until StartManifest.
  static std::unique_ptr<VersionSet> Fresh(std::shared_ptr<FileSystem> files, std::string directory,
                                           std::shared_ptr<TableDirectory> tables);

  // Reads SUPER and the manifest it names. kNotFound when there is no SUPER; kCorruption names file
  // and offset. Writes nothing.
  static Result<std::unique_ptr<VersionSet>> Recover(std::shared_ptr<FileSystem> files,
                                                     std::string directory,
                                                     std::shared_ptr<TableDirectory> tables);

  // kCorruption when the manifest lacks edits that a log segment knows to be durable.
  Result<void> RequireDurable(ManifestPosition position) const;

  // Prevents reuse of an existing file's number, whatever the manifest says.
  void NoteExisting(TableNumber table);
  void NoteExisting(ManifestNumber manifest);

  // Starts a new manifest with the current state and points SUPER to it. Call before the first Log.
  // After recovery, carries over the previous manifest's edits if they are small. A failure is
  // fatal: do not call Log afterwards.
  Result<void> StartManifest();
  // Applies `edit`, then calls StartManifest.
  Result<void> StartManifestFrom(const VersionEdit& edit);

  // The manifest rolls over once it exceeds both this size and twice its initial size. Set before
  // the first Log.
  static constexpr std::uint64_t kRollOverBytes = std::uint64_t{1} << 20;
  void set_roll_over_bytes(std::uint64_t bytes) { roll_over_bytes_ = bytes; }

  // Makes `edit` durable and its result current. Blocks on disk I/O; not thread-safe. After
  // kNoSpace the edit is not committed, and a later one may succeed. Any other failure is fatal and
  // leaves the outcome unknown, so neither inputs nor outputs may be deleted.
  Result<void> Log(const VersionEdit& edit);
  // The two halves of Log. Append commits the edit. Announce counts all edits so far in SUPER,
  // which shows them to readers in other processes.
  Result<void> Append(const VersionEdit& edit);
  Result<void> Announce();

  // Records the end of the synced log in SUPER. Must be the last call. Fails with kIo; records
  // nothing if the disk is full.
  Result<void> NoteCleanEnd(const CleanEnd& end);
  // Recorded by the previous run. Valid between Recover and StartManifest.
  const std::optional<CleanEnd>& clean_end() const { return last_super_.clean_end; }

  // Every write of SUPER repeats these. Set them before StartManifest.
  const std::string& recorded_options() const { return last_super_.recorded_options; }
  void set_recorded_options(std::string text) { last_super_.recorded_options = std::move(text); }

  // A node's store takes the time of its keys from the Raft log, so SUPER gets only a ClockRecord.
  enum class TimeUse : bool { kOwn, kReplicated };
  // Has `time` continue the time that SUPER records, if the set is not Fresh, and stores it with
  // each later write of SUPER. Call before StartManifest.
  void KeepTime(std::shared_ptr<ElapsedTime> time, TimeUse use);
  // For a copy, instead of KeepTime: the time of the original.
  void set_time(const std::optional<TimeRecord>& time) { last_super_.time = time; }
  // Whether the next process would work out another time than this one has, unless SUPER is written
  // again. Requires KeepTime. Thread-safe.
  bool IsStoredTimeOutdated() const;

  // The state after the last successful Log. Only the logging thread may read it.
  const std::shared_ptr<const Version>& version() const { return state_.version; }
  WalNumber min_wal() const { return state_.min_wal; }
  SequenceNumber last_sequence() const { return state_.last_sequence; }
  std::chrono::seconds change_retention() const { return state_.change_retention; }

  // Thread-safe.
  TableNumber NewTableNumber() { return {next_table_.fetch_add(1, std::memory_order_relaxed)}; }
  ManifestPosition durable_position() const;
  // Reads SUPER and the manifest from `files`, and checks that they hold what was written. Never
  // blocks Log, and passes a file that Log replaces meanwhile. Returns the bytes read.
  Result<std::uint64_t> VerifyFiles(FileSystem& files) const;

 private:
  VersionSet(std::shared_ptr<FileSystem> files, std::string directory,
             std::shared_ptr<TableDirectory> tables);
  // The state that edits modify.
  struct State {
    std::shared_ptr<const Version> version = std::make_shared<Version>();
    WalNumber min_wal;
    SequenceNumber last_sequence;
    std::chrono::seconds change_retention{0};
  };
  Result<State> After(VersionEdit edit) const;
  Result<void> ApplyInMemory(VersionEdit edit);
  Result<void> WriteSuper(const std::optional<CleanEnd>& clean_end = std::nullopt);
  Result<void> RollOverIfSpaceAllows();
  // Returns nullopt while a slot may be torn.
  std::optional<std::uint64_t> SettledSuperWrites() const;
  // Returns the encoded initial edits of a new manifest.
  // Sets `range_tombstones` to those that the last edit leaves out.
  std::vector<std::string> FirstEdits(RangeSet& range_tombstones);
  std::string EncodeSnapshot() const;

  // Constant after construction.
  const std::shared_ptr<FileSystem> files_;
  const std::string directory_;
  const std::shared_ptr<TableDirectory> tables_;
  std::uint64_t roll_over_bytes_ = kRollOverBytes;
  std::shared_ptr<ElapsedTime> time_;
  TimeUse time_use_ = TimeUse::kOwn;

  // Thread-safe.
  std::atomic<std::uint64_t> next_table_{1};
  mutable Mutex mutex_;
  ManifestPosition durable_ FIRN_GUARDED_BY(mutex_);
  // Counts the writes of SUPER that have started. A slot may be torn unless the last one succeeded.
  std::uint64_t super_writes_ FIRN_GUARDED_BY(mutex_) = 0;
  bool super_is_settled_ FIRN_GUARDED_BY(mutex_) = false;
  std::optional<TimeRecord> stored_time_ FIRN_GUARDED_BY(mutex_);

  // Used only by the logging thread.
  State state_;
  // The encoded edits that produced state_, if known and small.
  std::vector<std::string> history_;
  ManifestNumber next_manifest_{1};
  SuperSlot last_super_;
  std::unique_ptr<Superblock> super_;
  std::unique_ptr<ManifestWriter> manifest_;
  bool manifest_is_torn_ = false;  // Ends in a partial edit after kNoSpace.
  // A SUPER slot may still name this manifest. Until SUPER is rewritten, its file is kept and no
  // edit is logged.
  std::optional<ManifestNumber> other_manifest_;
};

}  // namespace firn
