// SPDX-License-Identifier: Apache-2.0
//
// A View is the state that a read sees: the active memtable, the frozen memtables, the tables, and
// a cache of empty ranges. It is immutable, although its active memtable grows, and is replaced as
// a whole. Short reads access it lock-free under an epoch guard. Longer ones copy a per-thread
// reference.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "base/fork.h"
#include "base/mutex.h"
#include "base/read_context.h"
#include "base/strong_id.h"
#include "db/tree/counters.h"
#include "db/tree/tombstone_skip_cache.h"
#include "db/version/version.h"
#include "env/alarm.h"
#include "env/file_system.h"
#include "memtable/memtable.h"

namespace firn {

struct StoreContents;

// A memtable waiting to be flushed.
struct FrozenMemtable {
  std::shared_ptr<const Memtable> memtable;
  std::uint64_t ticket = 0;      // Serial number; gives the flush order.
  WalNumber next_wal;            // Once it is flushed, segments below are not needed for it.
  SequenceNumber last_sequence;  // The newest write in it or before it.
  AppliedPoint applied;          // The replica's applied point when it was frozen.
};

struct View final : ReadOwner {
  // The cache may grow once the memtables are freed. Declared first, so that it is destroyed last.
  WakeOnDestruction housekeeping;
  std::shared_ptr<Memtable> active;
  std::vector<FrozenMemtable> frozen_newest_first;
  std::shared_ptr<const Version> version;
  // Versions hidden from readers at or above this sequence may be gone. A reader without a snapshot
  // that chose an older sequence takes this one (docs/internals/invariants.md I-E2).
  SequenceNumber oldest_readable;
  // How many of each have reached the tables since the writer opened the database.
  std::uint64_t flushed_memtables = 0;
  std::uint64_t bulk_loads = 0;
  // Set while a reader cannot follow its writer. Every read of this View fails with it.
  std::shared_ptr<const Error> follow_error;
  // Shared by all Views between two bulk loads.
  std::shared_ptr<TombstoneSkipCache> skip_cache = std::make_shared<TombstoneSkipCache>();
  // Shared by all Views of a database until level 0 moves down. No compaction can help an iterator
  // of an earlier View, so its keys no longer count. Null in other Views.
  std::shared_ptr<ScanCounters> scan_counters;

  // A transaction's private writes. They use reserved sequences and shadow all other sources.
  // Usually null.
  std::shared_ptr<const Memtable> own_writes;
  SequenceNumber last_own;
};

// The keys, values and range tombstones in all memtables.
std::size_t UnflushedBytes(const View& view);

StoreContents ContentsOf(const View& view);

// Above every sequence that the database will ever assign.
inline constexpr SequenceNumber kFirstOwnSequence{std::uint64_t{1} << 55};

// Returns the view overlaid with a transaction's writes up to `last_own`.
std::shared_ptr<const View> WithOwnWrites(const View& view,
                                          std::shared_ptr<const Memtable> own_writes,
                                          SequenceNumber last_own);

// Keeps the View alive and the directory locked for a reader that may outlive the database. The
// lock is released last, because releasing the View may delete tables.
struct ViewHold {
  std::shared_ptr<const FileLock> lock;  // Null when read-only, and once the database is closed.
  std::shared_ptr<const View> view;
};

// The error for using a database or iterator in a forked child.
Error BelongsToParent();

// Holds the current View and makes the next one from it. Thread-safe.
class CurrentView {
 public:
  CurrentView(std::shared_ptr<const View> first, const std::shared_ptr<const FileLock>& lock);
  ~CurrentView();

  // Returns the current View, valid while the caller holds its epoch guard.
  const View* Peek() const { return current_.load(std::memory_order_acquire); }
  // Return owning references. A forked child gets the View from the time of the fork, without the
  // lock.
  std::shared_ptr<const View> Get() const { return Hold().view; }
  ViewHold Hold() const;

  // Publishes a copy of the current View that `change` has edited. Short: runs under a mutex.
  void Change(const std::function<void(View&)>& change);
  // The directory stays locked until the last ViewHold is released.
  void Unlock();

 private:
  static constexpr std::size_t kStripes = 16;

  // Copying one shared_ptr from many threads contends on its count. Each stripe and each of its
  // counts has its own cache line.
  struct alignas(64) Stripe {
    Mutex mutex;
    ViewHold hold FIRN_GUARDED_BY(mutex);
  };

  void PublishToStripes(const std::shared_ptr<const View>& view);

  const ProcessMark mark_;
  mutable std::array<Stripe, kStripes> stripes_;
  mutable Mutex mutex_;
  std::shared_ptr<const View> owner_ FIRN_GUARDED_BY(mutex_);
  std::atomic<const View*> current_;
};

}  // namespace firn
