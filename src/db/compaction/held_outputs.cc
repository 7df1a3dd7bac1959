// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/held_outputs.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/version/damage.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/table_cursor.h"

namespace firn {

HeldOutputs::HeldOutputs(std::vector<HeldRange> holds, const TableOutput::Setup& setup, int level)
    : holds_(std::move(holds)), setup_(setup), level_(level) {
  for (const HeldRange& hold : holds_) {
    if (hold.newest != SequenceNumber{}) {
      bounds_.push_back(hold.newest);
    }
  }
  std::ranges::sort(bounds_);
  bounds_.erase(std::unique(bounds_.begin(), bounds_.end()), bounds_.end());
  layers_.resize(bounds_.size() + 1);
}

void HeldOutputs::Enter(std::string_view key) {
  if (keys_ > 0 && key == key_) {
    return;
  }
  ++keys_;
  key_.assign(key);
  const auto passed = [this](const HeldRange* hold) {
    if (hold->range.largest >= key_) {
      return false;
    }
    passed_target_ = passed_target_ || hold->newest == SequenceNumber{};
    return true;
  };
  bool changed = std::erase_if(active_, passed) > 0;
  for (; next_ < holds_.size() && holds_[next_].range.smallest <= key_; ++next_) {
    if (!passed(&holds_[next_])) {
      active_.push_back(&holds_[next_]);
      changed = true;
    }
  }
  stretch_ += changed ? 1 : 0;
}

bool HeldOutputs::Holds(SequenceNumber sequence) const {
  return std::ranges::any_of(active_,
                             [sequence](const HeldRange* hold) { return hold->newest < sequence; });
}

std::size_t HeldOutputs::LayerOf(SequenceNumber sequence) const {
  return static_cast<std::size_t>(std::ranges::lower_bound(bounds_, sequence) - bounds_.begin());
}

Result<TableOutput*> HeldOutputs::OutputFor(const Entry& entry) {
  std::unique_ptr<Layer>& layer = layers_[LayerOf(entry.sequence)];
  if (layer == nullptr) {
    layer = std::make_unique<Layer>(setup_);
  }
  // Stretches start at key boundaries, so only a damaged table splits a key's versions.
  if (layer->output.begun() && layer->key != keys_ &&
      (layer->stretch != stretch_ || layer->output.bytes() >= setup_.options.table_bytes)) {
    FIRN_TRY(FinishLayer(*layer));
  }
  if (!layer->output.begun()) {
    FIRN_TRY(layer->output.Begin(level_, 0, entry.key));
    layer->stretch = stretch_;
  }
  layer->key = keys_;
  return &layer->output;
}

Result<void> HeldOutputs::FinishLayer(Layer& layer) {
  FIRN_TRY_ASSIGN(std::vector<TableMeta> files, layer.output.Finish());
  for (TableMeta& file : files) {
    added_.push_back({.level = level_, .table = std::move(file)});
  }
  return {};
}

Result<void> HeldOutputs::Finish() {
  for (const std::unique_ptr<Layer>& layer : layers_) {
    if (layer != nullptr && layer->output.begun()) {
      FIRN_TRY(FinishLayer(*layer));
    }
  }
  return {};
}

}  // namespace firn
