// SPDX-License-Identifier: Apache-2.0
//
// The range tombstones of a memtable, as they are written: a reader sees those up to its sequence,
// whichever that is. One thread adds while any number read without locks; nothing is freed before
// the history is.
//
// They are kept as a tree over time: tombstones in the order of their sequences are its leaves, and
// a node holds the layer of all below it. A reader asks the few nodes that it sees whole; where its
// sequence falls within one, it goes down. So adding and reading both take steps that grow with the
// logarithm of their number, though any range may overlap any other.
#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "db/format/range_layer.h"
#include "db/format/range_tombstone.h"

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
  // The same, and how far around the key it is so.
  RangeCover At(std::string_view key, SequenceNumber as_of) const;

  // Oldest first. The keys hold as long as the history.
  std::vector<RangeTombstone> All() const;
  // The tail of All(), without a copy. Valid until the next Add.
  std::span<const RangeTombstone> NewerThan(SequenceNumber sequence) const;
  std::size_t memory_bytes() const { return memory_bytes_.load(std::memory_order_relaxed); }

 private:
  struct Node {
    RangeLayer layer;
    SequenceNumber oldest;  // Of all below it; newer ones may hide it in the layer.
    std::size_t leaves;
    const Node* older = nullptr;  // Both are null in a leaf.
    const Node* newer = nullptr;
  };
  using Roots = std::vector<const Node*>;  // Oldest first, each larger than the next.

  std::string_view Keep(std::string_view key);
  static void Join(const Node& node, std::string_view key, SequenceNumber as_of, RangeCover& cover);
  static SequenceNumber Newest(const Node& node, std::string_view key, SequenceNumber as_of);

  std::atomic<const Roots*> roots_{nullptr};
  std::atomic<std::size_t> memory_bytes_{0};
  // Of the adding thread.
  std::deque<std::string> keys_;
  std::deque<Node> nodes_;
  std::deque<Roots> all_roots_;
  std::vector<RangeTombstone> tombstones_;
};

}  // namespace firn
