// SPDX-License-Identifier: Apache-2.0
//
// The tables and memtables of an open database: what readers see of them (view.h), and every change
// of it. A flush or a merge installs its result: its edit becomes durable, then visible, and then
// what it replaced is deleted as soon as nobody reads it. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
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

// --- Tree.

// What a flush or a merge installs.
struct TreeChange {
  VersionEdit edit;
  // The oldest frozen memtable is in tables now.
  bool drops_oldest_frozen = false;
  // Versions that readers at or above this sequence cannot see may be missing from now on.
  SequenceNumber oldest_readable;
  // Called once the edit is durable: shows the change to readers by calling `show`, or returns
  // false and the edit is taken back. Null: it is shown.
  std::function<bool(const std::function<void()>& show)> show_if = nullptr;
};

class Tree {
 public:
  // What opening has made of the directory.
  struct Start {
    std::shared_ptr<TableDirectory> tables;
    std::unique_ptr<VersionSet> versions;
    std::shared_ptr<const View> view;
    std::shared_ptr<const FileLock> lock;
  };
  // `after_install` is called after every change that was installed, on the thread that made it and
  // before the next.
  Tree(const EngineSetup& setup, Start start, BackgroundError& background_error,
       std::function<void(const TreeChange&)> after_install);
  // Frees what nobody reads any more.
  ~Tree();

  const CurrentView& view() const { return *view_; }
  std::shared_ptr<const Version> version() const { return view_->Get()->version; }

  // The active memtable becomes `frozen`, and `active` takes its place. With the right to commit.
  void Freeze(FrozenMemtable frozen, std::shared_ptr<Memtable> active);

  // One at a time; blocks on the disk. After an error nothing has changed in memory. kNoSpace: the
  // new tables are deleted, and a later change may succeed. Anything else: the database is
  // read-only, and all files are left where they are. False: TreeChange::show_if has refused, and
  // the new tables are the caller's again.
  Result<bool> Install(const TreeChange& change);

  // Deletes tables that edits have removed and nobody reads any more. One that cannot be deleted
  // yet is tried again later, ever less often: it takes space, and nothing depends on it.
  void DeleteRemoved();
  // How many the system refused to delete.
  std::size_t tables_to_delete() const { return tables_->refused(); }

  // For new tables.
  TableOutput::Setup output_setup() const;
  std::string PathOf(const TableName& table) const { return tables_->PathOf(table); }

  // One that is in no Version.
  Result<std::shared_ptr<const Table>> OpenTable(const TableName& table) const {
    return tables_->Open(table);
  }

  // Which manifest edits are durable.
  ManifestPosition durable_position() const { return versions_->durable_position(); }
  // Notes what the log holds, now that it is synced and closed. No change comes after it.
  Result<void> NoteCleanEnd(const CleanEnd& end) { return versions_->NoteCleanEnd(end); }
  // The directory may be opened again once the last reader is gone.
  void Unlock();

 private:
  // What is logged already. Returns whether readers see it.
  Result<bool> Show(const TreeChange& change, const VersionEdit& edit, const Version& before);
  void MarkRemoved(const Version& before, const VersionEdit& edit);
  void DeleteOutputs(const VersionEdit& edit);

  const EngineSetup& setup_;
  const std::shared_ptr<TableDirectory> tables_;
  const std::unique_ptr<VersionSet> versions_;
  std::unique_ptr<CurrentView> view_;
  BackgroundError& background_error_;
  const std::function<void(const TreeChange&)> after_install_;
  Backoff deletion_backoff_;  // Of tables that the system refused to delete.

  Mutex mutex_;
  ConditionVariable free_;
  bool installing_ FIRN_GUARDED_BY(mutex_) = false;
};

// --- Snapshot list.
//
// Which writes readers see: the latest published one, and for each open snapshot the one that was
// the latest when it was taken. Thread-safe. In a forked child nothing is kept for its snapshots,
// and those of its parent stay.

class SnapshotList {
 public:
  // The sequence of the latest published write.
  SequenceNumber latest() const { return SequenceNumber{latest_.load(std::memory_order_acquire)}; }
  // For the Publisher, which moves it on.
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

  // Whether a snapshot is open that was taken at this sequence or later.
  bool HasAnySince(SequenceNumber sequence) const {
    MutexLock lock(mutex_);
    return HasSince(sequence);
  }
  // Calls `show` unless there is one; none is taken meanwhile. Returns whether it did.
  template <typename Show>
  bool ShowUnlessAnySince(SequenceNumber sequence, Show&& show) {
    MutexLock lock(mutex_);
    if (HasSince(sequence)) {
      return false;
    }
    show();
    return true;
  }

  // A state of the past, for keys that have one. Nothing when it is no longer kept, or not there
  // yet.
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

  // What is kept of the past from now on. `since` and what is forgotten never go back.
  void SetRetention(Retention retention) {
    MutexLock lock(mutex_);
    retention_ = std::move(retention);
  }

  // Whom old versions must be kept for: each open snapshot once, and the latest published write. A
  // snapshot taken later is not below that, unless it is of a past that is kept.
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
  // An open snapshot keeps the past after it too: who waits for an answer takes one before he asks,
  // and finds the states that the answer speaks of. It never goes back, since no snapshot is taken
  // below it.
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
