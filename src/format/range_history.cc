// SPDX-License-Identifier: Apache-2.0
#include "format/range_history.h"

#include <algorithm>
#include <memory>
#include <span>
#include <type_traits>

#include "format/range_tombstone.h"

namespace firn {

void RangeHistory::CountHeap(std::size_t bytes) {
  memory_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  heap_bytes_.fetch_add(bytes, std::memory_order_relaxed);
}

template <typename T>
T* RangeHistory::Allocate(std::size_t count) {
  static_assert(std::is_trivially_destructible_v<T> && alignof(T) <= 8);
  const std::size_t bytes = count * sizeof(T);
  if (allocator_) {
    memory_bytes_.fetch_add(bytes, std::memory_order_relaxed);
    return reinterpret_cast<T*>(allocator_(bytes));
  }
  CountHeap(bytes);
  return reinterpret_cast<T*>(heap_.emplace_back(std::make_unique<char[]>(bytes)).get());
}

std::string_view RangeHistory::CopyKey(std::string_view key) {
  if (key.empty()) {
    return "";
  }
  char* const copy = Allocate<char>(key.size());
  return {copy, std::ranges::copy(key, copy).out};
}

void RangeHistory::Add(const RangeTombstone& tombstone) {
  if (tombstone.IsEmpty()) {
    return;
  }
  RangeTombstone kept = tombstone;
  kept.lower = CopyKey(tombstone.lower);
  if (tombstone.upper) {
    kept.upper = CopyKey(*tombstone.upper);
  }
  const std::size_t capacity = tombstones_.capacity();
  tombstones_.push_back(kept);
  CountHeap((tombstones_.capacity() - capacity) * sizeof(RangeTombstone));
  const Node* root = std::construct_at(
      Allocate<Node>(1), Node{.layer = RangeLayer::Of(kept, Allocate<RangeLayer::Step>(2)),
                              .oldest = kept.sequence,
                              .leaves = 1,
                              .previous_root = newest_root_.load(std::memory_order_relaxed)});
  while (root->previous_root != nullptr && root->previous_root->leaves == root->leaves) {
    const Node* const older = root->previous_root;
    auto* const room =
        Allocate<RangeLayer::Step>(root->layer.step_count() + older->layer.step_count());
    root = std::construct_at(Allocate<Node>(1),
                             Node{.layer = RangeLayer::Merge(root->layer, older->layer, room),
                                  .oldest = older->oldest,
                                  .leaves = 2 * root->leaves,
                                  .previous_root = older->previous_root,
                                  .older = older,
                                  .newer = root});
  }
  newest_root_.store(root, std::memory_order_release);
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
  for (const Node* root = newest_root_.load(std::memory_order_acquire); root != nullptr;
       root = root->previous_root) {
    if (const SequenceNumber newest = Newest(*root, key, as_of); newest.value > 0) {
      return newest;
    }
  }
  return {};
}

RangeCover RangeHistory::At(std::string_view key, SequenceNumber as_of) const {
  RangeCover cover;
  for (const Node* root = newest_root_.load(std::memory_order_acquire); root != nullptr;
       root = root->previous_root) {
    Join(*root, key, as_of, cover);
  }
  return cover;
}

std::span<const RangeTombstone> RangeHistory::NewerThan(SequenceNumber sequence) const {
  return {std::ranges::upper_bound(tombstones_, sequence, {}, &RangeTombstone::sequence),
          tombstones_.end()};
}

}  // namespace firn
