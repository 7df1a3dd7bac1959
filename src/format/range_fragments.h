// SPDX-License-Identifier: Apache-2.0
//
// A sorted list of range tombstone fragments in flat pages. A change copies only the pages that it
// touches, so successive versions of the list share the rest.
#pragma once

#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "format/range_tombstone.h"

namespace firn {

// A part of a tombstone. It is the newest in its range for readers in [sequence, replaced_at).
struct RangeFragment {
  RangeTombstone range;
  SequenceNumber replaced_at{};  // 0: no newer tombstone covers it.

  // The sequence in (range.sequence, replaced_at] with the most trailing zero bits, or 0. Fragments
  // of one group all apply just below that sequence, so their ranges are disjoint.
  std::uint64_t group() const {
    return replaced_at.value & ~(std::bit_floor(range.sequence.value ^ replaced_at.value) - 1);
  }
  std::pair<std::uint64_t, std::string_view> order() const { return {group(), range.lower}; }
};

// Counts the bytes of live pages, whichever lists hold them.
using RangeMemoryCounter = std::shared_ptr<std::atomic<std::size_t>>;

// Immutable, and sorted by RangeFragment::order. Keys are valid while a list holds their page.
class RangeFragments {
 public:
  using Visitor = std::function<void(const RangeFragment&)>;
  using Predicate = std::function<bool(const RangeFragment&)>;

  // Both arguments are sorted, and the list has every fragment of `removed`. Copies the keys.
  RangeFragments Replace(std::span<const RangeFragment> removed,
                         std::span<const RangeFragment> added) const;
  // Returns the fragments that satisfy `keep`, but keeps whole pages unexamined unless their
  // summary satisfies `examine`. A summary spans the keys of its page, with the newest sequence and
  // the earliest replaced_at.
  RangeFragments Only(const Predicate& examine, const Predicate& keep) const;

  // Returns the group's fragment at `key`, or the gap around the key with sequence 0.
  RangeFragment At(std::uint64_t group, std::string_view key) const;
  // Visits the fragments of group 0 that overlap the range, in key order.
  void ForEachIn(const RangeTombstone& range, const Visitor& visit) const;
  void ForEach(const Visitor& visit) const;

  bool empty() const { return pages_.empty(); }
  SequenceNumber newest() const { return newest_; }
  // Has the lowest set bit of every group.
  std::uint64_t group_bits() const { return group_bits_; }
  std::size_t memory_bytes() const { return memory_bytes_; }
  // Counts each page that is not counted yet, until it is freed. One thread at a time.
  void ChargeTo(const RangeMemoryCounter& counter) const;

 private:
  class Page;
  class Builder;
  struct Position {
    std::size_t page;
    std::size_t fragment;  // May be the page's size.
  };

  // The position after the last fragment at or before (group, key). Requires !empty().
  Position After(std::uint64_t group, std::string_view key) const;

  std::vector<std::shared_ptr<const Page>> pages_;  // None is empty.
  SequenceNumber newest_;
  std::uint64_t group_bits_ = 0;
  std::size_t memory_bytes_ = 0;
};

}  // namespace firn
