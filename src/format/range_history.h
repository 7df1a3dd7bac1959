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
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "format/range_layer.h"
#include "format/range_tombstone.h"

namespace firn {

class RangeHistory {
 public:
  RangeHistory() = default;
  RangeHistory(const RangeHistory&) = delete;
  RangeHistory& operator=(const RangeHistory&) = delete;

  // One thread at a time; sequences increase. Keys are copied.
  void Add(const RangeTombstone& tombstone);

  bool empty() const { return roots_.load(std::memory_order_acquire) == nullptr; }
  // The newest tombstone up to `as_of` that covers the key; 0: none does.
  SequenceNumber Newest(std::string_view key, SequenceNumber as_of) const;
  // Like Newest, but also returns the surrounding range with the same result.
  RangeCover At(std::string_view key, SequenceNumber as_of) const;

  // Oldest first. The keys live as long as the history.
  std::vector<RangeTombstone> All() const { return tombstones_; }
  // The tail of All(), without a copy. Valid until the next Add.
  std::span<const RangeTombstone> NewerThan(SequenceNumber sequence) const;
  std::size_t memory_bytes() const { return memory_bytes_.load(std::memory_order_relaxed); }

 private:
  struct Node {
    RangeLayer layer;
    SequenceNumber oldest;  // Oldest in the subtree; newer ones may hide it in `layer`.
    std::size_t leaves;
    const Node* older = nullptr;  // Both are null in a leaf.
    const Node* newer = nullptr;
  };
  using Roots = std::vector<const Node*>;  // Oldest first, each larger than the next.

  static void Join(const Node& node, std::string_view key, SequenceNumber as_of, RangeCover& cover);
  static SequenceNumber Newest(const Node& node, std::string_view key, SequenceNumber as_of);

  std::atomic<const Roots*> roots_{nullptr};
  std::atomic<std::size_t> memory_bytes_{0};
  // Used only by the writer.
  std::deque<std::string> keys_;
  std::deque<Node> nodes_;
  std::deque<Roots> all_roots_;
  std::vector<RangeTombstone> tombstones_;
};

}  // namespace firn
