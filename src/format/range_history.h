// SPDX-License-Identifier: Apache-2.0
//
// A memtable's range tombstones, readable at any sequence. One thread adds while any number read
// without locks. Nothing is freed until the history is destroyed.
//
// The tombstones are the leaves of a tree, in sequence order, and each node holds the layer of its
// subtree. A reader queries the few nodes that it sees entirely, and descends into a node that
// spans its sequence. Adding and reading therefore take logarithmically many steps, however the
// ranges overlap.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "format/mapped_allocator.h"
#include "format/range_layer.h"
#include "format/range_tombstone.h"

namespace firn {

class RangeHistory {
 public:
  // Returns memory that is aligned to eight bytes and outlives the history.
  using Allocator = std::function<char*(std::size_t bytes)>;

  // Without an allocator, all memory comes from the heap.
  explicit RangeHistory(Allocator allocator = nullptr) : allocator_(std::move(allocator)) {}
  RangeHistory(const RangeHistory&) = delete;
  RangeHistory& operator=(const RangeHistory&) = delete;

  // One thread at a time; sequences increase. Keys are copied.
  void Add(const RangeTombstone& tombstone);

  bool empty() const { return newest_root_.load(std::memory_order_acquire) == nullptr; }
  // The newest tombstone up to `as_of` that covers the key; 0: none does.
  SequenceNumber Newest(std::string_view key, SequenceNumber as_of) const;
  // Like Newest, but also returns the surrounding range with the same result.
  RangeCover At(std::string_view key, SequenceNumber as_of) const;

  // Oldest first. The keys live as long as the history.
  MappedVector<RangeTombstone> All() const { return tombstones_; }
  // The tail of All(), without a copy. Valid until the next Add.
  std::span<const RangeTombstone> NewerThan(SequenceNumber sequence) const;
  std::size_t memory_bytes() const { return memory_bytes_.load(std::memory_order_relaxed); }
  // The part of memory_bytes() that is not from the allocator.
  std::size_t heap_bytes() const { return heap_bytes_.load(std::memory_order_relaxed); }

 private:
  struct Node {
    RangeLayer layer;
    SequenceNumber oldest;  // Oldest in the subtree; newer ones may hide it in `layer`.
    std::size_t leaves;
    const Node* previous_root;    // The next older and larger tree, while this node is a root.
    const Node* older = nullptr;  // Both are null in a leaf.
    const Node* newer = nullptr;
  };

  template <typename T>
  T* Allocate(std::size_t count);
  std::string_view CopyKey(std::string_view key);
  void CountHeap(std::size_t bytes);

  static void Join(const Node& node, std::string_view key, SequenceNumber as_of, RangeCover& cover);
  static SequenceNumber Newest(const Node& node, std::string_view key, SequenceNumber as_of);

  std::atomic<const Node*> newest_root_{nullptr};
  std::atomic<std::size_t> memory_bytes_{0};
  std::atomic<std::size_t> heap_bytes_{0};
  // Used only by the writer.
  const Allocator allocator_;
  std::vector<std::unique_ptr<char[]>> heap_;
  MappedVector<RangeTombstone> tombstones_;
};

}  // namespace firn
