// SPDX-License-Identifier: Apache-2.0
#include "format/range_history.h"

#include <memory>
#include <span>

#include "format/range_tombstone.h"

namespace firn {
namespace {

// Larger nodes would save memory, but a read would query more of them.
constexpr std::uint32_t kTombstonesPerLowestNode = 8;
constexpr std::uint32_t kChildrenPerNode = 4;

RangeCover CoverOf(const RangeTombstone& tombstone, std::string_view key) {
  if (key < tombstone.lower) {
    return {.sequence = {}, .lower = {}, .upper = tombstone.lower};
  }
  if (!tombstone.EndsAfter(key)) {
    return {.sequence = {}, .lower = *tombstone.upper, .upper = {}};
  }
  return {.sequence = tombstone.sequence, .lower = tombstone.lower, .upper = tombstone.upper};
}

}  // namespace

char* RangeHistory::Allocate(std::size_t bytes) {
  memory_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  return allocator_ ? allocator_(bytes) : heap_.emplace_back(std::make_unique<char[]>(bytes)).get();
}

const RangeHistory::Node* RangeHistory::NewNode(Node node) {
  auto* const steps = reinterpret_cast<RangeLayer::Step*>(Allocate(node.steps.size_bytes()));
  node.steps = {steps, std::uninitialized_copy(node.steps.begin(), node.steps.end(), steps)};
  return std::construct_at(reinterpret_cast<Node*>(Allocate(sizeof(Node))), node);
}

const RangeHistory::Node* RangeHistory::NewParent(const Node& newest_child) {
  const Node* child = &newest_child;
  RangeLayer::Steps steps(child->steps.begin(), child->steps.end());
  for (std::uint32_t merged = 1; merged < kChildrenPerNode; ++merged) {
    child = child->previous;
    steps = RangeLayer(tombstones_, steps).MergedWith(child->steps);
  }
  return NewNode({.steps = steps,
                  .begin = child->begin,
                  .end = newest_child.end,
                  .previous = child->previous,
                  .newest_child = &newest_child});
}

void RangeHistory::Add(const RangeTombstone& tombstone) {
  if (tombstone.IsEmpty()) {
    return;
  }
  tombstones_.Append(tombstone, [this](std::size_t bytes) { return Allocate(bytes); });
  const std::uint32_t end = tombstones_.size();
  if (end % kTombstonesPerLowestNode != 0) {
    return;
  }
  const std::uint32_t begin = end - kTombstonesPerLowestNode;
  const RangeLayer::Steps steps = RangeLayer::StepsOf(tombstones_, begin, end);
  const Node* root = NewNode({.steps = steps,
                              .begin = begin,
                              .end = end,
                              .previous = newest_root_.load(std::memory_order_relaxed),
                              .newest_child = nullptr});
  while (end % (kChildrenPerNode * (end - root->begin)) == 0) {
    root = NewParent(*root);
  }
  newest_root_.store(root, std::memory_order_release);
}

// Goes from new to old. Older tombstones cannot change the result within one that covers the key.
RangeCover RangeHistory::At(std::string_view key, SequenceNumber as_of) const {
  const Node* node = newest_root_.load(std::memory_order_acquire);
  std::uint32_t end = tombstones_.size();  // Loaded second, so that it includes the root.
  while (node != nullptr && tombstones_[node->end - 1].sequence > as_of) {
    const bool is_partly_visible = tombstones_[node->begin].sequence <= as_of;
    end = is_partly_visible ? node->end : node->begin;
    node = is_partly_visible && node->newest_child != nullptr ? node->newest_child : node->previous;
  }
  RangeCover cover;
  const std::uint32_t begin = node != nullptr ? node->end : 0;
  for (; end > begin && cover.sequence.value == 0; --end) {
    if (const RangeTombstone tombstone = tombstones_[end - 1]; tombstone.sequence <= as_of) {
      cover.Join(CoverOf(tombstone, key));
    }
  }
  for (; node != nullptr && cover.sequence.value == 0; node = node->previous) {
    cover.Join(RangeLayer(tombstones_, node->steps).At(key));
  }
  return cover;
}

SequenceNumber RangeHistory::Newest(std::string_view key, SequenceNumber as_of) const {
  return At(key, as_of).sequence;
}

MappedVector<RangeTombstone> RangeHistory::All() const {
  MappedVector<RangeTombstone> all(size());
  for (std::uint32_t i = 0; i < all.size(); ++i) {
    all[i] = tombstones_[i];
  }
  return all;
}

void RangeHistory::ForEachNewerThan(SequenceNumber sequence,
                                    const std::function<void(const RangeTombstone&)>& visit) const {
  for (std::uint32_t end = tombstones_.size(); end > 0 && tombstones_[end - 1].sequence > sequence;
       --end) {
    visit(tombstones_[end - 1]);
  }
}

}  // namespace firn
