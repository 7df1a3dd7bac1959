// SPDX-License-Identifier: Apache-2.0
//
// A memtable's range tombstones, readable at any sequence. One thread adds while any number read
// without locks. Nothing is freed until the history is destroyed.
//
// The tombstones are the leaves of a tree, in sequence order, and each node holds the layer of its
// subtree. A reader queries the few nodes that it sees entirely, and descends into a node that
// spans its sequence. Adding and reading therefore take logarithmically many steps, however the
// ranges overlap. Each level takes 16 bytes for a tombstone.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "format/mapped_allocator.h"
#include "format/range_layer.h"
#include "format/range_list.h"
#include "format/range_tombstone.h"

namespace firn {

class RangeHistory {
 public:
  // About what a tombstone adds to memory_bytes(), besides its keys.
  static constexpr std::size_t kTombstoneBytes = 160;

  // Without an allocator, all memory comes from the heap.
  explicit RangeHistory(RangeAllocator allocator = nullptr) : allocator_(std::move(allocator)) {}
  RangeHistory(const RangeHistory&) = delete;
  RangeHistory& operator=(const RangeHistory&) = delete;

  // One thread at a time; sequences increase. Keys are copied.
  void Add(const RangeTombstone& tombstone);

  bool empty() const { return size() == 0; }
  std::size_t size() const { return tombstones_.size(); }
  // The newest tombstone up to `as_of` that covers the key; 0: none does.
  SequenceNumber Newest(std::string_view key, SequenceNumber as_of) const;
  // Like Newest, but also returns the surrounding range with the same result.
  RangeCover At(std::string_view key, SequenceNumber as_of) const;

  // Oldest first. The keys live as long as the history.
  MappedVector<RangeTombstone> All() const;
  // Newest first.
  void ForEachNewerThan(SequenceNumber sequence,
                        const std::function<void(const RangeTombstone&)>& visit) const;
  std::size_t memory_bytes() const { return memory_bytes_.load(std::memory_order_relaxed); }
  // The part of memory_bytes() that is not from the allocator.
  std::size_t heap_bytes() const { return allocator_ ? 0 : memory_bytes(); }

 private:
  // The layer of the tombstones [begin, end).
  struct Node {
    std::span<const RangeLayer::Step> steps;
    std::uint32_t begin;
    std::uint32_t end;
    const Node* previous;      // The largest node that ends at `begin`.
    const Node* newest_child;  // Null at the lowest level.
  };

  char* Allocate(std::size_t bytes);
  // Copies the steps.
  const Node* NewNode(Node node);
  const Node* NewParent(const Node& newest_child);

  RangeList tombstones_;  // The last few may be in no node yet.
  std::atomic<const Node*> newest_root_{nullptr};
  std::atomic<std::size_t> memory_bytes_{0};
  // Used only by the writer.
  const RangeAllocator allocator_;
  std::vector<std::unique_ptr<char[]>> heap_;
};

}  // namespace firn
