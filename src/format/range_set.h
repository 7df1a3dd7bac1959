// SPDX-License-Identifier: Apache-2.0
//
// The range tombstones of flushed memtables, cut into fragments where they overlap. One search
// among the current fragments finds the newest tombstone at a key. Only a reader that is older than
// that tombstone also searches the fragments that newer ones replaced, which are kept while a
// snapshot needs them. Their groups are the nodes of an interval tree over sequences, so that takes
// at most one search for each bit of a sequence, however many snapshots are open. A tombstone adds
// at most three fragments.
#pragma once

#include <bit>
#include <cstddef>
#include <functional>
#include <span>
#include <string_view>

#include "base/strong_id.h"
#include "format/mapped_allocator.h"
#include "format/range_fragments.h"
#include "format/range_tombstone.h"

namespace firn {

// Immutable except for Append. Copies and derived sets share the pages that they have in common.
class RangeSet {
 public:
  // Ascending read sequences; readers may also use any sequence above the last. If empty, the
  // readers are unknown and every fragment is kept.
  using LiveSnapshots = std::span<const SequenceNumber>;
  using Predicate = std::function<bool(const RangeTombstone&)>;

  // A fragment takes this much memory and its two keys.
  static constexpr std::size_t kFragmentBytes = 24;

  RangeSet() = default;
  // Accepts any order. Copies the keys.
  static RangeSet Of(MappedVector<RangeTombstone> tombstones, LiveSnapshots readers);

  // Adds tombstones that are newer than those they overlap, and drops what no reader sees. Of the
  // fragments that this creates, keeps those that satisfy `keep`.
  RangeSet With(const RangeSet& newer, LiveSnapshots readers, const Predicate& keep) const;
  void Append(const RangeSet& newer);
  // Returns the fragments that satisfy `keep`. Many fragments at a time are kept unexamined if a
  // tombstone that spans them, with their newest sequence, does not satisfy `examine`.
  RangeSet Only(const Predicate& examine, const Predicate& keep) const;

  bool empty() const { return current_.empty(); }
  // The newest tombstone up to `as_of` that covers the key; 0: none does.
  SequenceNumber Newest(std::string_view key, SequenceNumber as_of) const {
    return At(key, as_of).sequence;
  }
  // Like Newest, but also returns a surrounding range with the same result.
  RangeCover At(std::string_view key, SequenceNumber as_of) const;

  // Visits every fragment: the current ones in key order, then the replaced ones.
  void ForEach(const std::function<void(const RangeTombstone&)>& visit) const;
  // Visits the current fragments that overlap the range, in key order.
  void ForEachIn(const RangeTombstone& range,
                 const std::function<void(const RangeTombstone&)>& visit) const;

  SequenceNumber newest() const { return current_.newest(); }
  // The most binary searches that a lookup takes. Tests measure this instead of time.
  int searches_max() const { return 1 + std::popcount(replaced_.group_bits()); }
  std::size_t memory_bytes() const { return current_.memory_bytes() + replaced_.memory_bytes(); }
  // See RangeFragments::ChargeTo.
  void ChargeTo(const RangeMemoryCounter& counter) const {
    current_.ChargeTo(counter);
    replaced_.ChargeTo(counter);
  }

 private:
  RangeSet WithAll(std::span<RangeTombstone> tombstones, LiveSnapshots readers,
                   const Predicate& keep) const;

  RangeFragments current_;
  RangeFragments replaced_;
};

}  // namespace firn
