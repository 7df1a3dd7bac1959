// SPDX-License-Identifier: Apache-2.0
//
// Tree owns the tables and memtables of an open database and publishes them as Views (view.h).
// Installing a flush or compaction makes its edit durable, then visible. The replaced tables are
// deleted after their last reader. Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "db/tree/background_error.h"
#include "db/tree/backoff.h"
#include "db/tree/cache_warmer.h"
#include "db/tree/engine_setup.h"
#include "db/tree/snapshot_list.h"
#include "db/tree/view.h"
#include "db/version/table_output.h"
#include "db/version/version_set.h"
#include "firn/result.h"

namespace firn {

// The result of a flush or compaction.
struct TreeChange {
  VersionEdit edit;
  // The oldest frozen memtable has been flushed.
  bool drops_oldest_frozen = false;
  // Versions that readers at or above this sequence cannot see may be missing from now on.
  SequenceNumber oldest_readable{};
  // Set for a bulk load, which is rolled back if a snapshot at or above this sequence is open.
  // If the edit has a last sequence, that becomes visible together with the tables.
  std::optional<SequenceNumber> ingested_at{};
  // Files that a running bulk load offers to the archive. They do not enter the tree.
  std::vector<UncommittedTable> uncommitted{};
};

class Tree {
 public:
  // The state recovered at open.
  struct Start {
    std::shared_ptr<TableDirectory> tables;
    std::unique_ptr<VersionSet> versions;
    std::shared_ptr<const View> view;
    std::shared_ptr<const FileLock> lock;
  };
  struct Dependencies {
    BackgroundError& background_error;
    SnapshotList& snapshots;
    // Runs after every change, on the same thread and before the next change.
    std::function<void(const TreeChange& change)> after_install;
  };
  Tree(const EngineSetup& setup, Dependencies uses, Start start);
  ~Tree();  // Frees retired Views.

  const CurrentView& view() const { return *view_; }
  std::shared_ptr<const Version> version() const { return view_->Get()->version; }

  // Only before the first Install, and from `after_install`.
  FlushedTree flushed() const { return {version(), versions_->last_sequence()}; }

  // Freezes the active memtable and replaces it with `active`. Commit leader only.
  void Freeze(FrozenMemtable frozen, std::shared_ptr<Memtable> active);

  // Serialized, flushes first; blocks on disk I/O. An error leaves memory unchanged. After kNoSpace
  // the new tables are deleted and a later change may succeed. Any other error makes the database
  // read-only and keeps all files. Returns false if a bulk load was rolled back; the caller then
  // owns the new tables again.
  Result<bool> Install(const TreeChange& change);
  // Waits for a running Install. Later ones return kClosed.
  void RefuseInstalls();

  // For a Follower, which changes no file. Returns the current version after `edit`.
  Result<std::shared_ptr<const Version>> VersionAfter(VersionEdit edit);
  // Publishes a View that is complete up to `sequence`, and cannot be read below it.
  void Replace(std::shared_ptr<const Version> version, std::vector<FrozenMemtable> frozen,
               std::shared_ptr<Memtable> active, SequenceNumber sequence);
  // Reads of the Views from now on fail with `error`, until a call with nullopt.
  void SetFollowError(const std::optional<Error>& error);
  // The sequence at which a read would start now.
  SequenceNumber ReadableSequence() const;

  // Deletes removed tables that have no readers. A failure only wastes space, and is retried with
  // backoff.
  void DeleteRemoved();
  // The number of tables whose deletion failed.
  std::size_t tables_to_delete() const { return tables_->refused(); }

  TableOutput::Setup output_setup() const;
  // Gives access to the blob files among `files`, which are not in any Version.
  Result<BlobSet> BlobSetOf(const std::vector<TableMeta>& files) const;
  const TableDirectory& tables() const { return *tables_; }
  std::string PathOf(const TableName& table) const { return tables_->PathOf(table); }

  // Opens a table that is not in any Version.
  Result<std::shared_ptr<const Table>> OpenTable(const TableName& table) const {
    return tables_->Open(table);
  }

  DamageRegistry& damage() const { return tables_->damage(); }
  // See VersionSet::VerifyFiles.
  Result<std::uint64_t> VerifyManifest(FileSystem& files) const {
    return versions_->VerifyFiles(files);
  }

  // Writes SUPER if the wall clock has stepped, or a witness has appeared. Otherwise a step would
  // count as downtime after a power loss. Does nothing during an Install, which writes SUPER too.
  void StoreTime();
  // Data that expired by this time may be removed for good.
  UnixTime DroppableUpTo() const {
    return setup_.replicated_time ? setup_.replicated_time->DroppableUpTo()
                                  : uses_.snapshots.DroppableUpTo(setup_.time->ConfirmedNow());
  }

  // Which manifest edits are durable.
  ManifestPosition durable_position() const { return versions_->durable_position(); }
  // Records the end of the synced and closed log. No change may follow.
  Result<void> NoteCleanEnd(const CleanEnd& end) { return versions_->NoteCleanEnd(end); }
  // The directory may be opened again once the last reader is gone.
  void Unlock();

 private:
  // Publishes a logged edit. Returns false if it was rolled back.
  Result<bool> Publish(const TreeChange& change, const VersionEdit& edit, const Version& before);
  // A table with lost blocks keeps what was found in the table that it replaces.
  void NoteLostBlocks(const TableMeta& table, const std::vector<VersionEdit::Removed>& replaced);
  void MarkRemoved(const Version& before, const VersionEdit& edit);
  void DeleteOutputs(const VersionEdit& edit);

  const EngineSetup& setup_;
  const Dependencies uses_;
  const std::shared_ptr<TableDirectory> tables_;
  const std::unique_ptr<VersionSet> versions_;
  std::unique_ptr<CurrentView> view_;
  CacheWarmers warmers_;
  Backoff deletion_backoff_;

  Mutex mutex_;
  ConditionVariable free_;
  bool installing_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_flush_waiting_ FIRN_GUARDED_BY(mutex_) = false;
  bool refuses_installs_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
