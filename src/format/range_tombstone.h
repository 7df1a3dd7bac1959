// SPDX-License-Identifier: Apache-2.0
//
// Range tombstones and their containers: RangeHistory for memtables and RangeSet for versions, both
// built on RangeLayer. A range tombstone hides every older entry in its range from the readers that
// see it. Where several overlap, the newest visible one applies.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"

namespace firn {

// Does not own its keys.
struct RangeTombstone {
  std::string_view lower;                 // Inclusive.
  std::optional<std::string_view> upper;  // Exclusive; nullopt means unbounded.
  SequenceNumber sequence;

  bool IsEmpty() const { return upper && *upper <= lower; }
  friend bool operator==(const RangeTombstone&, const RangeTombstone&) = default;
};

// The newest visible range tombstone at a key, and the surrounding range with the same result.
struct RangeCover {
  SequenceNumber sequence;                // Older entries are hidden; 0: none is.
  std::string_view lower;                 // Inclusive.
  std::optional<std::string_view> upper;  // Exclusive.

  bool Holds(std::string_view key) const { return lower <= key && (!upper || key < *upper); }

  // Intersects the ranges and keeps the newer sequence.
  void Join(const RangeCover& other) {
    sequence = std::max(sequence, other.sequence);
    lower = std::max(lower, other.lower);
    if (other.upper && (!upper || *other.upper < *upper)) {
      upper = other.upper;
    }
  }
};

// --- Range layer.
//
// Range tombstones of which every reader sees all or none. Only the newest matters for each key, so
// a sorted list of steps represents them however much they overlap.

// Immutable. Its keys are views that must outlive it, unless it was made WithOwnKeys.
class RangeLayer {
 public:
  // `sequence` is the newest tombstone between `from` and the next step, or 0 if there is none.
  struct Step {
    std::string_view from;
    SequenceNumber sequence;
  };

  // Takes tombstones oldest first. Those with equal sequences must not overlap. May be empty.
  static RangeLayer Of(std::span<const RangeTombstone> tombstones);
  // Every sequence in `newer` is above those in `older`, or their ranges do not overlap.
  static RangeLayer Merge(const RangeLayer& newer, const RangeLayer& older);
  RangeLayer WithOwnKeys() const;
  // Returns the fragments that satisfy `keep(RangeTombstone)`. The result owns its keys.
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

  // The reader must see the whole layer.
  RangeCover At(std::string_view key) const;

  // Calls `visit(RangeTombstone)` for each deleted fragment, in key order.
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
  std::unique_ptr<const char[]> keys_;  // Backs the steps' keys, if owned.
};

// --- Range history.
//
// A memtable's range tombstones, readable at any sequence. One thread adds while any number read
// without locks. Nothing is freed until the history is destroyed.
//
// The tombstones are the leaves of a tree, in sequence order, and each node holds the layer of its
// subtree. A reader queries the few nodes that it sees entirely, and descends into a node that
// spans its sequence. Adding and reading therefore take logarithmically many steps, however the
// ranges overlap.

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

// --- Range set.
//
// The range tombstones of flushed memtables, usually in a single layer. Adjacent layers are
// combined once no reader sees only the older one.

// Immutable except for Append. Copies share their layers.
class RangeSet {
 public:
  // Ascending read sequences; readers may also use any sequence above the last. If empty, the
  // readers are unknown and no layers are combined.
  using LiveSnapshots = std::span<const SequenceNumber>;

  RangeSet() = default;
  // Accepts any order. Tombstones with equal sequences must not overlap. Copies the keys.
  static RangeSet Of(std::vector<RangeTombstone> tombstones, LiveSnapshots readers);

  // Every tombstone in `newer` must be newer than all in this set.
  void Append(const RangeSet& newer);
  RangeSet Merged(LiveSnapshots readers) const;

  bool empty() const { return layers_.empty(); }
  // The newest tombstone up to `as_of` that covers the key; 0: none does.
  SequenceNumber Newest(std::string_view key, SequenceNumber as_of) const;
  // Like Newest, but also returns the surrounding range with the same result.
  RangeCover At(std::string_view key, SequenceNumber as_of) const;

  // Returns the fragments that satisfy `keep(RangeTombstone)`.
  template <typename Keep>
  RangeSet Only(Keep&& keep) const {
    RangeSet kept;
    for (const auto& layer : layers_) {
      bool keeps_all = true;
      layer->ForEach(
          [&](const RangeTombstone& tombstone) { keeps_all = keeps_all && keep(tombstone); });
      kept.Add(keeps_all ? layer : std::make_shared<const RangeLayer>(layer->Only(keep)));
    }
    return kept;
  }

  // Calls `visit(RangeTombstone)` for each fragment of each layer, oldest layer first.
  template <typename Visit>
  void ForEach(Visit&& visit) const {
    for (const auto& layer : layers_) {
      layer->ForEach(visit);
    }
  }
  SequenceNumber newest() const { return empty() ? SequenceNumber{} : layers_.back()->newest(); }
  std::size_t layer_count() const { return layers_.size(); }

 private:
  using Layers = std::vector<std::shared_ptr<const RangeLayer>>;

  void Add(std::shared_ptr<const RangeLayer> layer) {
    if (!layer->empty()) {
      layers_.push_back(std::move(layer));
    }
  }

  Layers layers_;  // Oldest first.
};

}  // namespace firn
