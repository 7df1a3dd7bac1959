// SPDX-License-Identifier: Apache-2.0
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
#pragma once

#include <atomic>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "base/strong_id.h"

namespace firn {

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

}  // namespace firn
