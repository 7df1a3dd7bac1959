// SPDX-License-Identifier: Apache-2.0
//
// The range tombstones of flushed memtables, usually in a single layer. Adjacent layers are
// combined once no reader sees only the older one.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "format/range_layer.h"
#include "format/range_tombstone.h"

namespace firn {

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
  // Cheap. A fragment takes about kFragmentBytes and its two keys.
  static constexpr std::size_t kFragmentBytes = 24;
  std::size_t memory_bytes() const {
    std::size_t bytes = 0;
    for (const auto& layer : layers_) {
      bytes += layer->memory_bytes();
    }
    return bytes;
  }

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
