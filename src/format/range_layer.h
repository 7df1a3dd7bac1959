// SPDX-License-Identifier: Apache-2.0
//
// Range tombstones of which a reader sees all or none. Only the newest matters for each key, so a
// sorted list of steps represents them however much they overlap.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "format/mapped_allocator.h"
#include "format/range_list.h"
#include "format/range_tombstone.h"

namespace firn {

// An immutable view. Its steps refer to a list in sequence order, and both must outlive it.
class RangeLayer {
 public:
  struct Step {
    // Twice the index of the tombstone at whose lower key the step begins, plus 1 for its upper
    // key.
    std::uint32_t from;
    // 1 plus the index of the newest tombstone up to the next step, or 0 if there is none.
    std::uint32_t newest;
  };
  using Steps = MappedVector<Step>;

  RangeLayer(const RangeList& list, std::span<const Step> steps) : list_(list), steps_(steps) {}

  // Returns the steps of the tombstones [begin, end). Requires at least one.
  static Steps StepsOf(const RangeList& list, std::uint32_t begin, std::uint32_t end);
  Steps MergedWith(std::span<const Step> other) const;

  // The reader must see the whole layer.
  RangeCover At(std::string_view key) const;

 private:
  std::string_view KeyOf(Step step) const;

  const RangeList& list_;
  std::span<const Step> steps_;  // Neighbours differ in their newest tombstones.
};

}  // namespace firn
