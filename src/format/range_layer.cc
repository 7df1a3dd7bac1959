// SPDX-License-Identifier: Apache-2.0
#include "format/range_layer.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <span>

#include "format/range_tombstone.h"

namespace firn {

void RangeLayer::Add(std::string_view from, SequenceNumber sequence) {
  const SequenceNumber before = steps_.empty() ? SequenceNumber{} : steps_.back().sequence;
  if (sequence != before) {
    steps_ = {steps_.data(), steps_.size() + 1};
    std::construct_at(&steps_.back(), Step{.from = from, .sequence = sequence});
  }
  newest_ = std::max(newest_, sequence);
}

RangeLayer RangeLayer::Of(const RangeTombstone& tombstone, Step* room) {
  RangeLayer layer(room);
  layer.Add(tombstone.lower, tombstone.sequence);
  if (tombstone.upper) {
    layer.Add(*tombstone.upper, {});
  }
  return layer;
}

RangeLayer RangeLayer::Merge(const RangeLayer& newer, const RangeLayer& older, Step* room) {
  RangeLayer merged(room);
  SequenceNumber above;
  SequenceNumber below;
  auto upper = newer.steps_.begin();
  auto lower = older.steps_.begin();
  while (upper != newer.steps_.end() || lower != older.steps_.end()) {
    const std::string_view from =
        lower == older.steps_.end() || (upper != newer.steps_.end() && upper->from < lower->from)
            ? upper->from
            : lower->from;
    if (upper != newer.steps_.end() && upper->from == from) {
      above = upper++->sequence;
    }
    if (lower != older.steps_.end() && lower->from == from) {
      below = lower++->sequence;
    }
    merged.Add(from, std::max(above, below));
  }
  return merged;
}

RangeCover RangeLayer::At(std::string_view key) const {
  const auto next = std::ranges::upper_bound(steps_, key, {}, &Step::from);
  RangeCover cover;
  if (next != steps_.end()) {
    cover.upper = next->from;
  }
  if (next != steps_.begin()) {
    cover.sequence = std::prev(next)->sequence;
    cover.lower = std::prev(next)->from;
  }
  return cover;
}

}  // namespace firn
