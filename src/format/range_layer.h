// SPDX-License-Identifier: Apache-2.0
//
// Range tombstones of which every reader sees all or none. Only the newest matters for each key, so
// a sorted list of steps represents them however much they overlap.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "format/range_tombstone.h"

namespace firn {

// Immutable. Its keys are views that must outlive it, unless it was made WithOwnKeys.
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
  RangeLayer WithOwnKeys() const;
  // Returns the fragments that satisfy `keep(RangeTombstone)`. The result owns its keys.
  template <typename Keep>
  RangeLayer Only(Keep&& keep) const {
    RangeLayer kept;
    for (std::size_t i = 0; i < steps_.size(); ++i) {
      const Step& step = steps_[i];
      const bool stays =
          step.sequence.value > 0 &&
          keep(RangeTombstone{.lower = step.from, .upper = EndOf(i), .sequence = step.sequence});
      kept.Add(step.from, stays ? step.sequence : SequenceNumber{});
    }
    return kept.WithOwnKeys();
  }

  bool empty() const { return steps_.empty(); }
  SequenceNumber newest() const { return newest_; }
  std::span<const Step> steps() const { return steps_; }
  std::size_t memory_bytes() const { return steps_.capacity() * sizeof(Step) + key_bytes_; }

  // The reader must see the whole layer.
  RangeCover At(std::string_view key) const;

  // Calls `visit(RangeTombstone)` for each deleted fragment, in key order.
  template <typename Visit>
  void ForEach(Visit&& visit) const {
    for (std::size_t i = 0; i < steps_.size(); ++i) {
      if (steps_[i].sequence.value > 0) {
        visit(RangeTombstone{
            .lower = steps_[i].from, .upper = EndOf(i), .sequence = steps_[i].sequence});
      }
    }
  }

 private:
  std::optional<std::string_view> EndOf(std::size_t step) const {
    return step + 1 < steps_.size() ? std::optional(steps_[step + 1].from) : std::nullopt;
  }
  void Add(std::string_view from, SequenceNumber sequence);

  std::vector<Step> steps_;  // Neighbours differ in their sequences.
  SequenceNumber newest_;
  std::size_t key_bytes_ = 0;
  std::unique_ptr<const char[]> keys_;  // Backs the steps' keys, if owned.
};

}  // namespace firn
