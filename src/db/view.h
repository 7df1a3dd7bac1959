// SPDX-License-Identifier: Apache-2.0
//
// A View is the state that a read sees: the active memtable, the frozen memtables, the tables, and
// a cache of empty ranges. It is immutable, although its active memtable grows, and is replaced as
// a whole. Short reads access it lock-free under an epoch guard. Longer ones copy a per-thread
// reference.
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
// Caches key ranges that readers found empty after a long walk over tombstones, so that the walk is
// paid for once. For example, every seek to the head of a queue passes the same deleted jobs.
//
// Writes never need to invalidate the cache. A hidden entry stays hidden from all later readers,
// unless it expired and the clock steps back, so a range records the time that it needs. A
// later put into the range lands in a source with newer sequences than the range covers, and such
// sources are still read (MergingCursor::PassEmptyRange).
//
// Thread-safe. Costs nothing until the first range is added.

// A reader takes its sequence after its View, so the View may be slightly older. It sees all writes
// up to `complete`, and a prefix of those up to `as_of`.
struct ReadHorizon {
  SequenceNumber complete;
  SequenceNumber as_of;
  // The reader's clock. In an EmptyRange, the last expiry that the range depends on.
  UnixTime time{0};
};

// A reader at `seen` found no key in [lower, upper). A missing `upper` means unbounded.
struct EmptyRange {
  std::string lower;
  std::optional<std::string> upper;
  ReadHorizon seen;

  bool Contains(std::string_view key) const { return lower <= key && (!upper || key < *upper); }
  // A reader that may use the range can skip its entries up to the returned sequence, or all of
  // them if it sees exactly the same state.
  SequenceNumber HidesUpTo(const ReadHorizon& reader) const {
    return reader.as_of <= seen.complete ? kSequenceMax : seen.complete;
  }
};

class TombstoneSkipCache {
 public:
  // Returns a range that contains `key` and is valid for the reader.
  std::optional<EmptyRange> Find(std::string_view key, const ReadHorizon& reader);
  void Add(EmptyRange range);

  std::size_t count() const { return count_.load(std::memory_order_relaxed); }

 private:
  // A range serves either all sufficiently new readers or one old snapshot. Ranges with the same
  // `reader` do not overlap.
  struct Place {
    SequenceNumber reader;  // 0: all.
    std::string lower;
    friend auto operator<=>(const Place&, const Place&) = default;
  };
  struct Remembered {
    EmptyRange range;
    std::optional<EmptyRange> before;  // The range it replaced, for slightly older readers.
    bool is_used = true;               // CLOCK reference bit.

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
  Place hand_ FIRN_GUARDED_BY(mutex_);  // Where MakeRoom resumes.
  std::atomic<std::size_t> count_{0};
};

// --- View.

// A memtable waiting to be flushed.
struct FrozenMemtable {
  std::shared_ptr<const Memtable> memtable;
  std::uint64_t ticket = 0;      // Serial number; gives the flush order.
  WalNumber next_wal;            // Once it is flushed, segments below are not needed for it.
  SequenceNumber last_sequence;  // The newest write in it or before it.
  AppliedPoint applied;          // The replica's applied point when it was frozen.
};

// Writes that a read-only open could not recover from a damaged log. They are newer than the View,
// so reads of the keys known to be affected fail with `error`.
struct UnrecoveredWrites {
  Error error;
  std::unordered_set<std::uint64_t> keys{};  // Key hashes.
  RangeSet ranges{};                         // Range deletions.

  bool Has(const Lookup& lookup) const;
};

struct View final : ReadOwner {
  std::shared_ptr<Memtable> active;
  std::vector<FrozenMemtable> frozen_newest_first;
  std::shared_ptr<const Version> version;
  // Versions hidden from readers at or above this sequence may be gone. A reader without a snapshot
  // that chose an older sequence chooses again (docs/invariants.md I-E2).
  SequenceNumber oldest_readable;
  std::shared_ptr<const UnrecoveredWrites> unrecovered_writes;  // Usually null.
  // Shared by all Views between two bulk loads.
  std::shared_ptr<TombstoneSkipCache> skip_cache = std::make_shared<TombstoneSkipCache>();

  // A transaction's private writes. They use reserved sequences and shadow all other sources.
  // Usually null.
  std::shared_ptr<const Memtable> own_writes;
  SequenceNumber last_own;
};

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
  std::shared_ptr<const View> view;      // Never null.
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
  // Return owning references. During Change they may return the previous View. A forked child gets
  // the View from the time of the fork, without the lock.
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
