// SPDX-License-Identifier: Apache-2.0
#include "format/range_history.h"

#include <algorithm>
#include <span>
#include <utility>

#include "format/range_tombstone.h"

namespace firn {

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

}  // namespace firn
