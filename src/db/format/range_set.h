// SPDX-License-Identifier: Apache-2.0
//
// The range tombstones of memtables that have become tables: some layers, mostly one. Neighbouring
// layers become one as soon as no reader is left that sees only the older of them.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "db/format/range_layer.h"
#include "db/format/range_tombstone.h"

namespace firn {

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
