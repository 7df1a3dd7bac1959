// SPDX-License-Identifier: Apache-2.0
//
// Tree owns the tables and memtables of an open database and publishes them as Views (view.h);
// SnapshotList tracks the sequences being read. Installing a flush or compaction makes its edit
// durable, then visible. The replaced tables are deleted after their last reader. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/fork.h"
#include "base/mutex.h"
#include "base/strong_id.h"
#include "db/background_error.h"
#include "db/compaction/version_filter.h"
#include "db/engine_setup.h"
#include "db/version/version_set.h"
#include "db/view.h"
#include "firn/result.h"

namespace firn {

class Engine;

// --- Tree.

// The result of a flush or compaction.
struct TreeChange {
  VersionEdit edit;
  // The oldest frozen memtable has been flushed.
  bool drops_oldest_frozen = false;
  // Versions that readers at or above this sequence cannot see may be missing from now on.
  SequenceNumber oldest_readable{};
  // Set for a bulk load, which is rolled back if a snapshot at or above this sequence is open.
  std::optional<SequenceNumber> ingested_at{};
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
  Tree(Engine& engine, Start start);
  ~Tree();  // Frees retired Views.

  const CurrentView& view() const { return *view_; }
  std::shared_ptr<const Version> version() const { return view_->Get()->version; }

  // Freezes the active memtable and replaces it with `active`. Commit leader only.
  void Freeze(FrozenMemtable frozen, std::shared_ptr<Memtable> active);

  // Serialized; blocks on disk I/O. An error leaves memory unchanged. After kNoSpace the new tables
  // are deleted and a later change may succeed. Any other error makes the database read-only and
  // keeps all files. Returns false if a bulk load was rolled back; the caller then owns the new
  // tables again.
  Result<bool> Install(const TreeChange& change);

  // Deletes removed tables that have no readers. A failure only wastes space, and is retried with
  // backoff.
  void DeleteRemoved();
  // The number of tables whose deletion failed.
  std::size_t tables_to_delete() const { return tables_->refused(); }

  TableOutput::Setup output_setup() const;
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

  // Data that expired by this time may be removed for good (confirmed_clock.h).
  UnixTime ConfirmedNow() const { return versions_->ConfirmedNow(); }

  // Which manifest edits are durable.
  ManifestPosition durable_position() const { return versions_->durable_position(); }
  // Records the end of the synced and closed log. No change may follow.
  Result<void> NoteCleanEnd(const CleanEnd& end) { return versions_->NoteCleanEnd(end); }
  // The directory may be opened again once the last reader is gone.
  void Unlock();

 private:
  // Publishes a logged edit. Returns false if it was rolled back.
  Result<bool> Publish(const TreeChange& change, const VersionEdit& edit, const Version& before);
  void NoteLostBlocks(const TableMeta& table);
  void MarkRemoved(const Version& before, const VersionEdit& edit);
  void DeleteOutputs(const VersionEdit& edit);

  Engine& engine_;
  const EngineSetup& setup_;
  const std::shared_ptr<TableDirectory> tables_;
  const std::unique_ptr<VersionSet> versions_;
  std::unique_ptr<CurrentView> view_;
  Backoff deletion_backoff_;

  Mutex mutex_;
  ConditionVariable free_;
  bool installing_ FIRN_GUARDED_BY(mutex_) = false;
};

// --- Snapshot list.
//
// Tracks the latest published sequence and those of all open snapshots. Thread-safe. A forked child
// neither registers its own snapshots nor releases its parent's.

class SnapshotList {
 public:
  // The sequence of the latest published write.
  SequenceNumber latest() const { return SequenceNumber{latest_.load(std::memory_order_acquire)}; }
  // Advanced by the Publisher.
  std::atomic<std::uint64_t>& latest_sequence() { return latest_; }

  SequenceNumber Take() {
    if (mark_.is_inherited()) {
      return latest();
    }
    MutexLock lock(mutex_);
    const SequenceNumber sequence = latest();
    open_.insert(sequence);
    return sequence;
  }

  void Release(SequenceNumber sequence) {
    if (mark_.is_inherited()) {
      return;
    }
    MutexLock lock(mutex_);
    open_.erase(open_.find(sequence));
  }

  // Whether any open snapshot is at or above this sequence.
  bool HasAnySince(SequenceNumber sequence) const {
    MutexLock lock(mutex_);
    return HasSince(sequence);
  }
  // Atomically calls `publish` unless HasAnySince(sequence). Returns whether it did.
  template <typename Publish>
  bool PublishIfNoSnapshotSince(SequenceNumber sequence, Publish&& publish) {
    MutexLock lock(mutex_);
    if (HasSince(sequence)) {
      return false;
    }
    publish();
    return true;
  }

  // Takes a historical snapshot for keys with history. Returns nullopt if the sequence is no longer
  // retained or not yet reached.
  std::optional<SequenceNumber> TakePast(SequenceNumber sequence) {
    MutexLock lock(mutex_);
    if (retention_.prefix.empty() || sequence < Since() || sequence > latest()) {
      return std::nullopt;
    }
    if (!mark_.is_inherited()) {
      open_.insert(sequence);
    }
    return sequence;
  }

  // `since` and the forgotten range must never move back.
  void SetRetention(Retention retention) {
    MutexLock lock(mutex_);
    retention_ = std::move(retention);
  }

  // The start of the retained history, ignoring open snapshots.
  SequenceNumber retained_since() const {
    MutexLock lock(mutex_);
    return retention_.since;
  }

  // Returns the distinct sequences of open snapshots and the latest published one. Later snapshots
  // are never older than that, except within retained history.
  LiveSnapshots CurrentSnapshots() const {
    MutexLock lock(mutex_);
    std::vector<SequenceNumber> readers;
    for (SequenceNumber sequence : open_) {
      if (readers.empty() || readers.back() != sequence) {
        readers.push_back(sequence);
      }
    }
    const SequenceNumber last = latest();
    if (readers.empty() || readers.back() != last) {
      readers.push_back(last);
    }
    Retention retention = retention_;
    retention.since = Since();
    return {.sequences = std::move(readers), .retention = std::move(retention)};
  }

 private:
  bool HasSince(SequenceNumber sequence) const FIRN_REQUIRES(mutex_) {
    return !open_.empty() && *open_.rbegin() >= sequence;
  }
  // An open snapshot also pins all later history, so a caller that takes one before a request can
  // read any state that the response refers to. The result never decreases, because no snapshot is
  // taken below it.
  SequenceNumber Since() const FIRN_REQUIRES(mutex_) {
    return open_.empty() ? retention_.since : std::min(retention_.since, *open_.begin());
  }

  // In a cache line that only publishing writes to.
  alignas(64) std::atomic<std::uint64_t> latest_{0};
  alignas(64) const ProcessMark mark_;
  mutable Mutex mutex_;
  std::multiset<SequenceNumber> open_ FIRN_GUARDED_BY(mutex_);
  Retention retention_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
