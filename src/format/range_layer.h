// SPDX-License-Identifier: Apache-2.0
//
// Range tombstones of which a reader sees all or none. Only the newest matters for each key, so a
// sorted list of steps represents them however much they overlap.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "base/strong_id.h"
#include "format/range_tombstone.h"

namespace firn {

// An immutable view. Its steps and their keys must outlive it.
class RangeLayer {
 public:
  // `sequence` is the newest tombstone between `from` and the next step, or 0 if there is none.
  struct Step {
    std::string_view from;
    SequenceNumber sequence;
  };

  // Requires a tombstone that is not empty, and uninitialized room for two steps.
  static RangeLayer Of(const RangeTombstone& tombstone, Step* room);
  // Requires uninitialized room for the steps of both.
  static RangeLayer Merge(const RangeLayer& newer, const RangeLayer& older, Step* room);

  SequenceNumber newest() const { return newest_; }
  std::size_t step_count() const { return steps_.size(); }

  // The reader must see the whole layer.
  RangeCover At(std::string_view key) const;

 private:
  explicit RangeLayer(Step* room) : steps_(room, room) {}
  void Add(std::string_view from, SequenceNumber sequence);

  std::span<Step> steps_;  // Neighbours differ in their sequences.
  SequenceNumber newest_;
};

}  // namespace firn
