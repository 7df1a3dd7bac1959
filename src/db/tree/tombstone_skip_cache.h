// SPDX-License-Identifier: Apache-2.0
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
#pragma once

#include <atomic>
#include <compare>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "format/expiry.h"

namespace firn {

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

}  // namespace firn
