// SPDX-License-Identifier: Apache-2.0
//
// What a read looks at: the active memtable, the frozen ones that wait to be flushed, and the
// tables. A View never changes (its active memtable grows); the current one is replaced as a whole.
// Readers find it under an epoch guard without a lock; one that lasts longer holds a reference, of
// which each thread copies its own.
#pragma once

#include <array>
#include <atomic>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/fork.h"
#include "base/mutex.h"
#include "base/read_context.h"
#include "base/strong_id.h"
#include "db/version/version.h"
#include "env/file_system.h"
#include "memtable/memtable.h"

namespace firn {

// --- Tombstone skip cache.
//
// Remembers ranges of keys that readers found empty after a long walk over tombstones and what
// these hide, so that the walk is paid for once. Whoever looks for the first job of a queue comes
// to the same deleted jobs as everybody before.
//
// What is remembered never becomes wrong, and no write looks here. An entry that was hidden stays
// hidden from all later readers, since the newer version that hides it stays newer. A put into the
// range is an entry of its own that the reader did not see: it lies in a source with sequences that
// the range does not speak for, and such sources are still read (MergingCursor::PassEmptyRange).
//
// Thread-safe. Free of cost until the first range is added.

// How far a reader sees. Its View may be a little older than its sequence, which is taken later: it
// sees all writes up to `complete`, and of those after it up to `as_of` the first ones.
struct ReadHorizon {
  SequenceNumber complete;
  SequenceNumber as_of;
};

// Such a reader found no key from `lower` on up to and without `upper`, which may be missing.
struct EmptyRange {
  std::string lower;
  std::optional<std::string> upper;
  ReadHorizon seen;

  bool Contains(std::string_view key) const { return lower <= key && (!upper || key < *upper); }
  // No entry in the range up to this sequence is of any use to a reader that may rely on the range;
  // none at all where both see the very same state.
  SequenceNumber HidesUpTo(const ReadHorizon& reader) const {
    return reader.as_of <= seen.complete ? kSequenceMax : seen.complete;
  }
};

class TombstoneSkipCache {
 public:
  // A range with `key` that the reader may rely on.
  std::optional<EmptyRange> Find(std::string_view key, const ReadHorizon& reader);
  void Add(EmptyRange range);

  std::size_t count() const { return count_.load(std::memory_order_relaxed); }

 private:
  // Whom a range is for: all readers from some time on, or those at one sequence alone, which have
  // an old snapshot. For each of them ranges do not overlap.
  struct Place {
    SequenceNumber reader;  // 0: all.
    std::string lower;
    friend auto operator<=>(const Place&, const Place&) = default;
  };
  struct Remembered {
    EmptyRange range;
    std::optional<EmptyRange> before;  // What it replaced, for readers that began a moment ago.
    bool is_used = true;               // Since room was made last.

    std::size_t bytes() const;
  };
  using Ranges = std::map<Place, Remembered>;

  std::pair<Ranges::iterator, Ranges::iterator> Overlapping(SequenceNumber reader,
                                                            const EmptyRange& range)
      FIRN_REQUIRES(mutex_);
  std::optional<EmptyRange> CutOut(SequenceNumber reader, const EmptyRange& range)
      FIRN_REQUIRES(mutex_);
  void Insert(SequenceNumber reader, Remembered remembered) FIRN_REQUIRES(mutex_);
  Ranges::iterator Erase(Ranges::iterator at) FIRN_REQUIRES(mutex_);
  void MakeRoom() FIRN_REQUIRES(mutex_);

  Mutex mutex_;
  Ranges ranges_ FIRN_GUARDED_BY(mutex_);
  std::size_t bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  Place hand_ FIRN_GUARDED_BY(mutex_);  // Where MakeRoom goes on.
  std::atomic<std::size_t> count_{0};
};

// --- View.

// A full memtable on its way to level 0.
struct FrozenMemtable {
  std::shared_ptr<const Memtable> memtable;
  std::uint64_t ticket = 0;      // Counts memtables; flushed in this order.
  WalNumber next_wal;            // Once it is flushed, segments below are not needed for it.
  SequenceNumber last_sequence;  // The newest write in it or before it.
  AppliedPoint applied;          // How far the replica's log is in it and before it.
};

// What a View lacks of a database whose log is damaged, opened read-only: writes that are newer
// than all it has. Reads of keys that are known to be among them fail with the error.
struct UnrecoveredWrites {
  Error error;
  std::unordered_set<std::uint64_t> keys{};  // Their hashes.
  RangeSet ranges{};                         // Of keys that were deleted together.

  bool Has(const Lookup& lookup) const;
};

struct View final : ReadOwner {
  std::shared_ptr<Memtable> active;
  std::vector<FrozenMemtable> frozen_newest_first;
  std::shared_ptr<const Version> version;
  // Versions hidden from readers at or above this sequence may be gone. A reader without a snapshot
  // that chose an older sequence chooses again (docs/invariants.md I-E2).
  SequenceNumber oldest_readable;
  std::shared_ptr<const UnrecoveredWrites> unrecovered_writes;  // Mostly null.
  // What scans have learnt; shared by all Views between two bulk loads.
  std::shared_ptr<TombstoneSkipCache> skip_cache = std::make_shared<TombstoneSkipCache>();

  // Of a transaction, which alone sees it, above all else: its writes, with sequences that no other
  // write has. Mostly null.
  std::shared_ptr<const Memtable> own_writes;
  SequenceNumber last_own;
};

// Above those of all writes to the database, whichever are to come.
inline constexpr SequenceNumber kFirstOwnSequence{std::uint64_t{1} << 55};

// What a transaction sees of the view, with its own writes up to `last_own`.
std::shared_ptr<const View> WithOwnWrites(const View& view,
                                          std::shared_ptr<const Memtable> own_writes,
                                          SequenceNumber last_own);

// What a reader holds that may outlive the database: nobody else opens the directory under it. The
// lock goes last: with the last View of a table its file goes.
struct ViewHold {
  std::shared_ptr<const FileLock> lock;  // Null when read-only, and once the database is closed.
  std::shared_ptr<const View> view;      // Never null.
};

// What whoever uses a database, or an iterator of it, in a forked child is told.
Error BelongsToParent();

// Holds the current View and makes the next one from it. Thread-safe.
class CurrentView {
 public:
  CurrentView(std::shared_ptr<const View> first, const std::shared_ptr<const FileLock>& lock);
  ~CurrentView();

  // The View as of now; holds as long as the caller's epoch guard.
  const View* Peek() const { return current_.load(std::memory_order_acquire); }
  // References to it. While Change runs they may be to the one before. In a forked child to the one
  // at the fork, without the lock.
  std::shared_ptr<const View> Get() const { return Hold().view; }
  ViewHold Hold() const;

  // Publishes a copy of the current View that `change` has edited. Short: runs under a mutex.
  void Change(const std::function<void(View&)>& change);
  // The directory stays locked for as long as somebody holds it.
  void Unlock();

 private:
  static constexpr std::size_t kStripes = 16;

  // Threads that copied one pointer would wait for each other's counting. Here each has a line of
  // its own, and pointers whose counts have lines of their own.
  struct alignas(64) Stripe {
    Mutex mutex;
    ViewHold hold FIRN_GUARDED_BY(mutex);
  };

  void ShowToReaders(const std::shared_ptr<const View>& view);

  const ProcessMark mark_;
  mutable std::array<Stripe, kStripes> stripes_;
  mutable Mutex mutex_;
  std::shared_ptr<const View> owner_ FIRN_GUARDED_BY(mutex_);
  std::atomic<const View*> current_;
};

}  // namespace firn
