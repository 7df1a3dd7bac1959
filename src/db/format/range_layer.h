// SPDX-License-Identifier: Apache-2.0
//
// Range tombstones between which no reader can tell: whoever sees one sees all. So of each key only
// the newest one counts, and a sorted list of steps holds them all, however often they overlap.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/format/range_tombstone.h"

namespace firn {

// Immutable. Its keys are views that must outlive it, unless it was made WithOwnKeys.
class RangeLayer {
 public:
  // From this key up to the next step, the newest tombstone is this one; 0: there is none.
  struct Step {
    std::string_view from;
    SequenceNumber sequence;
  };

  // Oldest first; of those with the same sequence none overlap. May be empty.
  static RangeLayer Of(std::span<const RangeTombstone> tombstones);
  // Every sequence in `newer` is above those in `older`, or their ranges do not overlap.
  static RangeLayer Merge(const RangeLayer& newer, const RangeLayer& older);
  RangeLayer WithOwnKeys() const;
  // Without the stretches of which `keep(RangeTombstone)` says no. Has keys of its own.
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

  // For a reader that sees all of it.
  RangeCover At(std::string_view key) const;

  // Calls `visit(RangeTombstone)` for each stretch that is deleted, in key order.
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
  std::unique_ptr<const char[]> keys_;  // What the steps point into, if they are its own.
};

}  // namespace firn
