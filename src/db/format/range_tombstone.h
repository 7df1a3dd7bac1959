// SPDX-License-Identifier: Apache-2.0
//
// A range tombstone deletes all keys of a range with one write: it hides every older entry in the
// range from the readers that see it. Where several lie over each other, of those that a reader
// sees the newest counts.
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

// --- Range tombstone.

// The keys belong to whoever gave it.
struct RangeTombstone {
  std::string_view lower;                 // Included.
  std::optional<std::string_view> upper;  // Excluded. None: up to the last key of all.
  SequenceNumber sequence;

  bool IsEmpty() const { return upper && *upper <= lower; }
  friend bool operator==(const RangeTombstone&, const RangeTombstone&) = default;
};

// What range tombstones say to one reader about a key, and how far around it they say the same.
struct RangeCover {
  SequenceNumber sequence;                // Older entries are hidden; 0: none is.
  std::string_view lower;                 // Included.
  std::optional<std::string_view> upper;  // Excluded.

  bool Holds(std::string_view key) const { return lower <= key && (!upper || key < *upper); }

  // What both say together, where both hold.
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
// Range tombstones between which no reader can tell: whoever sees one sees all. So of each key only
// the newest one counts, and a sorted list of steps holds them all, however often they overlap.

// Immutable. Its keys are views that must outlive it, unless it was made WithOwnKeys.
class RangeLayer {
 public:
  // From this key up to the next step, the newest tombstone is this one; 0: there is none.
  struct Step {
    std::string_view from;
    SequenceNumber sequence;
  };

  // Oldest first; of those with the same sequence none overlap. May be empty.
  static RangeLayer Of(std::span<const RangeTombstone> tombstones);
  // Every sequence in `newer` is above those in `older`, or their ranges do not overlap.
  static RangeLayer Merge(const RangeLayer& newer, const RangeLayer& older);
  RangeLayer WithOwnKeys() const;
  // Without the stretches of which `keep(RangeTombstone)` says no. Has keys of its own.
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

  // For a reader that sees all of it.
  RangeCover At(std::string_view key) const;

  // Calls `visit(RangeTombstone)` for each stretch that is deleted, in key order.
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
  std::unique_ptr<const char[]> keys_;  // What the steps point into, if they are its own.
};

// --- Range history.
//
// The range tombstones of a memtable, as they are written: a reader sees those up to its sequence,
// whichever that is. One thread adds while any number read without locks; nothing is freed before
// the history is.
//
// They are kept as a tree over time: tombstones in the order of their sequences are its leaves, and
// a node holds the layer of all below it. A reader asks the few nodes that it sees whole; where its
// sequence falls within one, it goes down. So adding and reading both take steps that grow with the
// logarithm of their number, though any range may overlap any other.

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

// --- Range set.
//
// The range tombstones of memtables that have become tables: some layers, mostly one. Neighbouring
// layers become one as soon as no reader is left that sees only the older of them.

// Immutable but for Append. Copies share their layers.
class RangeSet {
 public:
  // Who may still read: ascending sequences, and everybody at or above the last one. With none,
  // nobody is known, and all layers stay apart.
  using LiveSnapshots = std::span<const SequenceNumber>;

  RangeSet() = default;
  // In any order; of those with the same sequence none overlap. Copies the keys.
  static RangeSet Of(std::vector<RangeTombstone> tombstones, LiveSnapshots readers);

  // All of `newer` are.
  void Append(const RangeSet& newer);
  RangeSet Merged(LiveSnapshots readers) const;

  bool empty() const { return layers_.empty(); }
  // The newest tombstone up to `as_of` that covers the key; 0: none does.
  SequenceNumber Newest(std::string_view key, SequenceNumber as_of) const;
  // The same, and how far around the key it is so.
  RangeCover At(std::string_view key, SequenceNumber as_of) const;

  // Those of which `keep(RangeTombstone)` says yes.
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

  // Calls `visit(RangeTombstone)` for each stretch of each layer, the oldest layer first.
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
