// SPDX-License-Identifier: Apache-2.0
//
// Range tombstones of which every reader sees all or none. Only the newest matters for each key, so
// a sorted list of steps represents them however much they overlap.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "format/range_tombstone.h"

namespace firn {

// Immutable. Its keys are views that must outlive it.
class RangeLayer {
 public:
  // `sequence` is the newest tombstone between `from` and the next step, or 0 if there is none.
  struct Step {
    std::string_view from;
    SequenceNumber sequence;
  };

  // Takes tombstones oldest first. Those with equal sequences must not overlap. May be empty.
  static RangeLayer Of(std::span<const RangeTombstone> tombstones);
  // Every sequence in `newer` is above those in `older`, or their ranges do not overlap.
  static RangeLayer Merge(const RangeLayer& newer, const RangeLayer& older);

  bool empty() const { return steps_.empty(); }
  SequenceNumber newest() const { return newest_; }
  std::size_t memory_bytes() const { return steps_.capacity() * sizeof(Step); }

  // The reader must see the whole layer.
  RangeCover At(std::string_view key) const;

 private:
  void Add(std::string_view from, SequenceNumber sequence);

  std::vector<Step> steps_;  // Neighbours differ in their sequences.
  SequenceNumber newest_;
};

}  // namespace firn
