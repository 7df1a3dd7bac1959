// SPDX-License-Identifier: Apache-2.0
//
// Moves an iterator at random, and compares each position with the model.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "engine/model_context.h"
#include "firn/iterator.h"
#include "firn/options.h"

namespace firn {

struct ModelBounds {
  // Draws a prefix, bounds or both, and stores them in `options`.
  static ModelBounds Draw(ModelContext& model, std::size_t keyspace, ScanOptions& options) {
    Random& random = model.random;
    if (random.OneIn(4)) {
      const std::string near(model.keys.DrawNear(random));
      options.prefix = near.substr(0, 1 + random.Below(near.size()));
      if (options.prefix.size() % 3 == 1) {
        options.lower = near;
      } else if (options.prefix.size() % 3 == 2) {
        options.upper = near;
      }
      const SlotRange rest =
          model.SlotsIn(keyspace, std::max(options.prefix, options.lower), options.upper);
      std::size_t end = rest.begin;
      while (end < rest.end && model.KeyOf(end).starts_with(options.prefix)) {
        ++end;
      }
      return {keyspace, {rest.begin, end}};
    }
    if (random.OneIn(2)) {
      options.lower = model.keys.DrawNear(random);
    }
    if (random.OneIn(2)) {
      options.upper = model.keys.DrawNear(random);
    }
    return {keyspace, model.SlotsIn(keyspace, options.lower, options.upper)};
  }

  void ExpectCount(ModelContext& model, const ModelState& state,
                   const Result<std::uint64_t>& got) const {
    std::uint64_t want = 0;
    for (std::size_t slot = slots.begin; slot < slots.end; ++slot) {
      want += state[slot] != 0 ? 1 : 0;
    }
    if (model.Require(got, "count") && *got != want) {
      model.Complain("counted " + std::to_string(*got) + " instead of " + std::to_string(want));
    }
  }

  std::size_t keyspace = 0;
  SlotRange slots{};
};

class ModelIterator {
 public:
  ModelIterator(ModelContext& model, Iterator iterator, ModelState state, ModelBounds bounds)
      : model_(&model), iterator_(std::move(iterator)), state_(std::move(state)), bounds_(bounds) {}

  void SometimesSkipValues() {
    skips_values_ = model_->random.OneIn(4);
    if (skips_values_) {
      iterator_.SkipValues();
    }
  }

  // `visit` gets each slot that a move passes or stops at.
  void ReportVisits(std::function<void(std::size_t)> visit) { visit_ = std::move(visit); }

  void Move() {
    const std::uint64_t draw = model_->random.Below(40);
    if (position_ && draw < 34) {
      Advance(draw >= 20);
    } else if (draw % 8 == 0) {
      iterator_.SeekToFirst();
      position_ = FirstFrom(bounds_.slots.begin);
    } else if (draw % 8 == 1) {
      iterator_.SeekToLast();
      position_ = LastBelow(bounds_.slots.end);
    } else {
      Seek(model_->keys.DrawNear(model_->random), draw % 2 == 1);
    }
    CheckPosition();
  }

  // Moves, and then continues in one direction, often beyond a page of a cluster.
  void Stride() {
    Move();
    const bool reverse = model_->random.OneIn(2);
    for (std::uint64_t left = model_->random.Below(model_->random.OneIn(3) ? 200 : 40);
         left > 0 && position_ && !model_->has_failed(); --left) {
      Advance(reverse);
      CheckPosition();
    }
  }

  // Reads up to `limit` keys through a ScanRange.
  void Scan(bool reverse, std::uint64_t limit) && {
    ScanRange range(std::move(iterator_), reverse);
    position_ = reverse ? LastBelow(bounds_.slots.end) : FirstFrom(bounds_.slots.begin);
    for (auto [key, value] : range) {
      CheckEntry(key, value, "scan");
      if (model_->has_failed() || --limit == 0) {
        break;
      }
      position_ = Neighbour(reverse);
    }
    if (model_->Require(range.status(), "scan") && limit > 0) {
      CheckEnd("scan");
    }
  }

 private:
  void Advance(bool reverse) {
    reverse ? iterator_.Prev() : iterator_.Next();
    position_ = Neighbour(reverse);
  }

  void Seek(const std::string& target, bool reverse) {
    reverse ? iterator_.SeekForPrev(target) : iterator_.Seek(target);
    const SlotRange equal = model_->SlotsIn(bounds_.keyspace, target, target + '\0');
    position_ = reverse ? LastBelow(equal.end) : FirstFrom(equal.begin);
  }

  std::optional<std::size_t> Neighbour(bool reverse) const {
    return reverse ? LastBelow(*position_) : FirstFrom(*position_ + 1);
  }
  std::optional<std::size_t> FirstFrom(std::size_t slot) const {
    for (slot = std::max(slot, bounds_.slots.begin); slot < bounds_.slots.end; ++slot) {
      if (Visit(slot)) {
        return slot;
      }
    }
    return std::nullopt;
  }
  std::optional<std::size_t> LastBelow(std::size_t slot) const {
    for (slot = std::min(slot, bounds_.slots.end); slot > bounds_.slots.begin; --slot) {
      if (Visit(slot - 1)) {
        return slot - 1;
      }
    }
    return std::nullopt;
  }
  // Returns whether the slot has a value.
  bool Visit(std::size_t slot) const {
    if (visit_) {
      visit_(slot);
    }
    return state_[slot] != 0;
  }

  void CheckPosition() {
    model_->Require(iterator_.status(), "iterator");
    if (iterator_.valid()) {
      CheckEntry(iterator_.key(), iterator_.value(), "iterator");
    } else {
      CheckEnd("iterator");
    }
  }
  void CheckEntry(std::string_view key, std::string_view value, std::string_view what) {
    if (!position_ || key != model_->KeyOf(*position_)) {
      model_->Complain(std::string(what) + " met " + Printable(key, 40) + " instead of " +
                       (position_ ? model_->NameOf(*position_) : "the end"));
    } else if (!skips_values_) {
      model_->Expect(state_, *position_, value, what);
    } else if (!value.empty()) {
      model_->Complain(std::string(what) + " of keys has a value at " + model_->NameOf(*position_));
    }
  }
  void CheckEnd(std::string_view what) {
    if (position_) {
      model_->Complain(std::string(what) + " ended before " + model_->NameOf(*position_));
    }
  }

  ModelContext* model_;
  Iterator iterator_;
  ModelState state_;
  ModelBounds bounds_;
  std::optional<std::size_t> position_;
  bool skips_values_ = false;
  std::function<void(std::size_t)> visit_;
};

}  // namespace firn
