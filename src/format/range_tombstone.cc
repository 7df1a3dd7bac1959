// SPDX-License-Identifier: Apache-2.0
#include "format/range_tombstone.h"

#include <algorithm>
#include <span>
#include <utility>

namespace firn {

// --- Range layer.

void RangeLayer::Add(std::string_view from, SequenceNumber sequence) {
  const SequenceNumber before = steps_.empty() ? SequenceNumber{} : steps_.back().sequence;
  if (sequence != before) {
    steps_.push_back({.from = from, .sequence = sequence});
  }
  newest_ = std::max(newest_, sequence);
}

// Divide and conquer, so the cost is that of a sort.
RangeLayer RangeLayer::Of(std::span<const RangeTombstone> tombstones) {
  if (tombstones.size() > 1) {
    const std::size_t half = tombstones.size() / 2;
    return Merge(Of(tombstones.subspan(half)), Of(tombstones.first(half)));
  }
  RangeLayer layer;
  if (!tombstones.empty() && !tombstones.front().IsEmpty()) {
    layer.Add(tombstones.front().lower, tombstones.front().sequence);
    if (tombstones.front().upper) {
      layer.Add(*tombstones.front().upper, {});
    }
  }
  return layer;
}

RangeLayer RangeLayer::Merge(const RangeLayer& newer, const RangeLayer& older) {
  RangeLayer merged;
  merged.steps_.reserve(newer.steps_.size() + older.steps_.size());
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

RangeLayer RangeLayer::WithOwnKeys() const {
  RangeLayer copy;
  copy.steps_ = steps_;
  copy.newest_ = newest_;
  for (const Step& step : steps_) {
    copy.key_bytes_ += step.from.size();
  }
  auto keys = std::make_unique<char[]>(copy.key_bytes_);
  char* end = keys.get();
  for (Step& step : copy.steps_) {
    const char* const begin = end;
    end = std::ranges::copy(step.from, end).out;
    step.from = {begin, end};
  }
  copy.keys_ = std::move(keys);
  return copy;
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

// --- Range history.

void RangeHistory::Add(const RangeTombstone& tombstone) {
  if (tombstone.IsEmpty()) {
    return;
  }
  RangeTombstone kept = tombstone;
  kept.lower = keys_.emplace_back(tombstone.lower);
  if (tombstone.upper) {
    kept.upper = keys_.emplace_back(*tombstone.upper);
  }
  tombstones_.push_back(kept);
  Roots roots = all_roots_.empty() ? Roots() : all_roots_.back();
  roots.push_back(&nodes_.emplace_back(
      Node{.layer = RangeLayer::Of(std::span(&kept, 1)), .oldest = kept.sequence, .leaves = 1}));
  std::size_t added = roots.back()->layer.memory_bytes() + sizeof(Node) + sizeof(Roots) +
                      sizeof(RangeTombstone) + 2 * sizeof(std::string) + kept.lower.size() +
                      kept.upper.value_or("").size();
  while (roots.size() > 1 && roots[roots.size() - 2]->leaves == roots.back()->leaves) {
    const Node* const newer = roots.back();
    roots.pop_back();
    const Node* const older = roots.back();
    roots.back() = &nodes_.emplace_back(Node{.layer = RangeLayer::Merge(newer->layer, older->layer),
                                             .oldest = older->oldest,
                                             .leaves = 2 * newer->leaves,
                                             .older = older,
                                             .newer = newer});
    added += sizeof(Node) + roots.back()->layer.memory_bytes();
  }
  added += roots.size() * sizeof(void*);
  memory_bytes_.fetch_add(added, std::memory_order_relaxed);
  roots_.store(&all_roots_.emplace_back(std::move(roots)), std::memory_order_release);
}

void RangeHistory::Join(const Node& node, std::string_view key, SequenceNumber as_of,
                        RangeCover& cover) {
  if (as_of >= node.layer.newest()) {
    cover.Join(node.layer.At(key));
  } else if (as_of >= node.oldest && node.newer != nullptr) {
    Join(*node.newer, key, as_of, cover);
    Join(*node.older, key, as_of, cover);
  }
}

SequenceNumber RangeHistory::Newest(const Node& node, std::string_view key, SequenceNumber as_of) {
  if (as_of >= node.layer.newest()) {
    return node.layer.At(key).sequence;
  }
  if (as_of < node.oldest || node.newer == nullptr) {
    return {};
  }
  const SequenceNumber newer = Newest(*node.newer, key, as_of);
  return newer.value > 0 ? newer : Newest(*node.older, key, as_of);
}

SequenceNumber RangeHistory::Newest(std::string_view key, SequenceNumber as_of) const {
  const Roots* const roots = roots_.load(std::memory_order_acquire);
  if (roots != nullptr) {
    for (std::size_t i = roots->size(); i-- > 0;) {
      if (const SequenceNumber newest = Newest(*(*roots)[i], key, as_of); newest.value > 0) {
        return newest;
      }
    }
  }
  return {};
}

RangeCover RangeHistory::At(std::string_view key, SequenceNumber as_of) const {
  RangeCover cover;
  if (const Roots* const roots = roots_.load(std::memory_order_acquire)) {
    for (const Node* root : *roots) {
      Join(*root, key, as_of, cover);
    }
  }
  return cover;
}

std::span<const RangeTombstone> RangeHistory::NewerThan(SequenceNumber sequence) const {
  return {std::ranges::upper_bound(tombstones_, sequence, {}, &RangeTombstone::sequence),
          tombstones_.end()};
}

// --- Range set.

namespace {

// Whether every current or future reader that sees `older` also sees `newer`.
bool AreSeenTogether(SequenceNumber older, SequenceNumber newer, RangeSet::LiveSnapshots readers) {
  const auto first = std::ranges::lower_bound(readers, older);
  return first != readers.end() && *first >= newer;
}

// Divide and conquer, so each step is copied only a few times.
RangeLayer MergeAll(std::span<const std::shared_ptr<const RangeLayer>> layers) {
  const std::size_t half = layers.size() / 2;
  const auto merged = [](std::span<const std::shared_ptr<const RangeLayer>> part) {
    return part.size() == 1 ? part.front() : std::make_shared<const RangeLayer>(MergeAll(part));
  };
  const auto older = merged(layers.first(half));
  const auto newer = merged(layers.subspan(half));
  return RangeLayer::Merge(*newer, *older);
}

}  // namespace

RangeSet RangeSet::Of(std::vector<RangeTombstone> tombstones, LiveSnapshots readers) {
  std::ranges::sort(tombstones, {}, &RangeTombstone::sequence);
  RangeSet set;
  for (auto begin = tombstones.begin(); begin != tombstones.end();) {
    const auto end = std::find_if(begin, tombstones.end(), [&](const RangeTombstone& tombstone) {
      return tombstone.sequence != begin->sequence &&
             !AreSeenTogether(begin->sequence, tombstone.sequence, readers);
    });
    set.Add(
        std::make_shared<const RangeLayer>(RangeLayer::Of(std::span(begin, end)).WithOwnKeys()));
    begin = end;
  }
  return set;
}

void RangeSet::Append(const RangeSet& newer) {
  layers_.insert(layers_.end(), newer.layers_.begin(), newer.layers_.end());
}

RangeSet RangeSet::Merged(LiveSnapshots readers) const {
  RangeSet merged;
  for (auto begin = layers_.begin(); begin != layers_.end();) {
    const auto end = std::find_if(std::next(begin), layers_.end(), [&](const auto& layer) {
      return !AreSeenTogether((*begin)->newest(), layer->newest(), readers);
    });
    merged.Add(std::next(begin) == end
                   ? *begin
                   : std::make_shared<const RangeLayer>(MergeAll({begin, end}).WithOwnKeys()));
    begin = end;
  }
  return merged;
}

SequenceNumber RangeSet::Newest(std::string_view key, SequenceNumber as_of) const {
  for (auto layer = layers_.rbegin(); layer != layers_.rend(); ++layer) {
    if ((*layer)->newest() <= as_of) {
      if (const SequenceNumber newest = (*layer)->At(key).sequence; newest.value > 0) {
        return newest;
      }
    }
  }
  return {};
}

RangeCover RangeSet::At(std::string_view key, SequenceNumber as_of) const {
  RangeCover cover;
  for (const auto& layer : layers_) {
    if (layer->newest() <= as_of) {
      cover.Join(layer->At(key));
    }
  }
  return cover;
}

}  // namespace firn
