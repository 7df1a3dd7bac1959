// SPDX-License-Identifier: Apache-2.0
//
// The catalog keeps the current Version and makes the next one durable: it owns the manifest and
// SUPER and hands out table numbers. The order of every change is: files synced, directory synced,
// edit synced, SUPER synced, and only then is anything that the edit made unneeded deleted.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "db/format/keyspace.h"
#include "db/version/manifest.h"
#include "db/version/table_file.h"
#include "db/version/version.h"
#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"
#include "sstable/table_writer.h"

namespace firn {

// --- Version set.

class VersionSet {
 public:
  // A catalog for a directory without one. Writes nothing until StartManifest.
  static std::unique_ptr<VersionSet> Fresh(std::shared_ptr<FileSystem> files, std::string directory,
                                           std::shared_ptr<TableDirectory> tables);

  // Reads SUPER and the manifest it names. kNotFound when there is no SUPER; kCorruption names file
  // and offset. Writes nothing.
  static Result<std::unique_ptr<VersionSet>> Recover(std::shared_ptr<FileSystem> files,
                                                     std::string directory,
                                                     std::shared_ptr<TableDirectory> tables);

  // kCorruption when the manifest lacks edits that a log segment knows to be durable.
  Result<void> RequireDurable(ManifestPosition position) const;

  // Numbers of files that exist must not be given out again, whatever the manifest says.
  void NoteExisting(TableNumber table);
  void NoteExisting(ManifestNumber manifest);

  // Begins a new manifest with everything known, and makes SUPER name it. Before the first Log. Of
  // a recovered catalog it begins with the edits of the manifest before, while they are short.
  // A failure is final: the object must not log any more.
  Result<void> StartManifest();
  // The same for one that is to hold what `edit` says besides.
  Result<void> StartManifestFrom(const VersionEdit& edit);

  // A manifest longer than this, and twice as long as its beginning, is replaced by a new one.
  // Before the first Log.
  static constexpr std::uint64_t kRollOverBytes = std::uint64_t{1} << 20;
  void set_roll_over_bytes(std::uint64_t bytes) { roll_over_bytes_ = bytes; }

  // Makes `edit` durable and its result current. Blocks on the disk; one thread at a time. After
  // kNoSpace the edit is certain not to count, and a later one may succeed. Any other failure is
  // final: the edit may count or not, so neither its inputs nor its outputs may be deleted.
  Result<void> Log(const VersionEdit& edit);

  // The last call: notes in SUPER what the log holds, now that it is synced. kIo; where there is no
  // space nothing is noted.
  Result<void> NoteCleanEnd(const CleanEnd& end);
  // What the last run noted. Of a recovered catalog, before StartManifest.
  const std::optional<CleanEnd>& clean_end() const { return last_super_.clean_end; }

  // The state after the last successful Log. To be read by the thread that logs.
  const std::shared_ptr<const Version>& version() const { return state_.version; }
  WalNumber min_wal() const { return state_.min_wal; }
  SequenceNumber last_sequence() const { return state_.last_sequence; }
  std::chrono::seconds change_retention() const { return state_.change_retention; }

  // Any thread.
  TableNumber NewTableNumber() { return {next_table_.fetch_add(1, std::memory_order_relaxed)}; }
  ManifestPosition durable_position() const;

 private:
  VersionSet(std::shared_ptr<FileSystem> files, std::string directory,
             std::shared_ptr<TableDirectory> tables);
  // All that edits change.
  struct State {
    std::shared_ptr<const Version> version = std::make_shared<Version>();
    WalNumber min_wal;
    SequenceNumber last_sequence;
    std::chrono::seconds change_retention{0};
  };
  Result<State> After(VersionEdit edit) const;
  Result<void> ApplyInMemory(VersionEdit edit);
  Result<void> WriteSuper(const std::optional<CleanEnd>& clean_end = std::nullopt);
  // What a manifest begins with, encoded.
  std::vector<std::string> FirstEdits();
  std::string SnapshotOfEverything() const;

  // Constant after construction.
  const std::shared_ptr<FileSystem> files_;
  const std::string directory_;
  const std::shared_ptr<TableDirectory> tables_;
  std::uint64_t roll_over_bytes_ = kRollOverBytes;

  // Synchronise themselves.
  std::atomic<std::uint64_t> next_table_{1};
  mutable Mutex mutex_;
  ManifestPosition durable_ FIRN_GUARDED_BY(mutex_);

  // Of the logging thread.
  State state_;
  // The edits that made it, encoded, for as long as they are known and short.
  std::vector<std::string> history_;
  ManifestNumber next_manifest_{1};
  SuperSlot last_super_;
  std::unique_ptr<Superblock> super_;
  std::unique_ptr<ManifestWriter> manifest_;
  bool manifest_is_torn_ = false;  // Ends in part of an edit that found no space.
  // A slot of SUPER may name this one too: its file stays until SUPER is written again, and before
  // that no edit is logged.
  std::optional<ManifestNumber> other_manifest_;
};

// --- Table output.
//
// One new table of the database: named, written, and either finished or taken away again. Of a
// flush or compaction; one thread.

// A table whose file is complete; it is there for good when the file is kept.
struct UnsyncedTable {
  TableMeta meta;
  ProvisionalFile file;
};

class TableOutput {
 public:
  // What every output of a database has in common. Outlives the outputs.
  struct Setup {
    FileSystem& files;
    const TableDirectory& tables;
    VersionSet& versions;  // For numbers alone.
    const Options& options;
    const KeyspaceCodecs* codecs = nullptr;  // Null: all blocks have the codec of the options.
    std::uint64_t seed = 0;
    SequenceNumber range_deletes_applied_to{};  // TableMeta
    UnixTime now{0};
    bool needs_expired_entries = false;  // TableWriterOptions
  };

  // Destruction deletes the file of a table that was begun and not finished.
  explicit TableOutput(const Setup& setup) : setup_(setup) {}
  TableOutput(const TableOutput&) = delete;
  TableOutput& operator=(const TableOutput&) = delete;

  // Creates the file, named for `level`. Room is set aside at once for as many entries as are
  // expected. kNoSpace, kIo.
  Result<void> Begin(int level, std::uint64_t expected_entries);
  bool begun() const { return writer_ != nullptr; }
  Result<void> Add(const Entry& entry) { return writer_->Add(entry); }
  Result<void> AddLarge(const Entry& entry, std::unique_ptr<ValueSource> value) {
    return writer_->AddLarge(entry, std::move(value));
  }
  std::uint64_t bytes() const { return writer_->estimated_file_bytes(); }
  // What is held until Finish can make the filter: eight bytes for each key.
  std::size_t filter_memory_bytes() const { return writer_->filter_memory_bytes(); }
  // Syncs the file; the caller syncs the directory. The object can begin another table then.
  Result<TableMeta> Finish();
  // The same without the sync.
  Result<UnsyncedTable> Complete();

 private:
  const Setup setup_;
  TableName name_;
  std::unique_ptr<TableWriter> writer_;
};

}  // namespace firn
