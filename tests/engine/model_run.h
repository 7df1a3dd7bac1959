// SPDX-License-Identifier: Apache-2.0
//
// Random reads and writes through the public API, compared with the model. model_test.cc adds
// flushes, compactions and crashes. tests/database adds transactions and changes, on a cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/model_context.h"
#include "engine/model_iterator.h"
#include "engine/model_write.h"
#include "firn/database.h"

namespace firn {

// Checks a MultiGet of a Database or a Transaction, and returns the slots that it has read.
template <typename Source>
std::vector<std::size_t> CheckMultiGet(ModelContext& model, Source& source, std::size_t keyspace,
                                       const ModelState& state) {
  std::vector<std::size_t> slots;
  std::vector<std::string_view> keys;
  for (std::uint64_t left = model.random.Below(10); left > 0; --left) {
    slots.push_back(model.DrawSlot(keyspace));
    keys.push_back(model.KeyOf(slots.back()));
  }
  if (const auto got = source.MultiGet(keys); model.Require(got, "multi-get")) {
    for (std::size_t i = 0; i < slots.size(); ++i) {
      model.Expect(state, slots[i], got->at(i), "multi-get");
    }
  }
  return slots;
}

class ModelRun {
 public:
  using CommitListener = std::function<void(std::span<const ModelWrite>)>;
  static constexpr std::uint64_t kDraws = 9'700;

  explicit ModelRun(ModelContext& model, CommitListener on_commit = {})
      : model_(model),
        random_(model.random),
        on_commit_(std::move(on_commit)),
        state_(model.slots(), 0) {}

  // Call it for each keyspace, in order.
  void Attach(Database keyspace) { keyspaces_.push_back(std::move(keyspace)); }
  // Destroys all handles, and keeps the expected state.
  void Detach() {
    snapshots_.clear();
    iterators_.clear();
    keyspaces_.clear();
  }

  Database& keyspace(std::size_t index) { return keyspaces_[index]; }
  const ModelState& state() const { return state_; }

  // Runs the operation that `draw` selects. It must be below kDraws.
  void Step(std::uint64_t draw) {
    const std::size_t keyspace = model_.DrawKeyspace();
    if (draw < 2'800) {
      Write(ModelWrite::DrawUpdate(model_, model_.DrawSlot(keyspace)));
    } else if (draw < 3'500) {
      Write(model_.deletes_ranges && random_.OneIn(8)
                ? ModelWrite::DrawRangeDelete(model_, keyspace)
                : ModelWrite::At(model_, model_.DrawSlot(keyspace), ModelWrite::Kind::kDelete));
    } else if (draw < 3'700) {
      Batch();
    } else if (draw < 6'000) {
      Get(keyspace);
    } else if (draw < 6'100) {
      CheckMultiGet(model_, keyspaces_[keyspace], keyspace, state_);
    } else if (draw < 9'600) {
      Walk(keyspace);
    } else if (draw < 9'640) {
      Scan(keyspace);
    } else {
      TakeOrReleaseSnapshot(keyspace);
    }
  }

  void Write(const ModelWrite& write) {
    Database& database = keyspaces_[write.keyspace];
    if (write.IsRefusedIn(state_, model_)) {
      return model_.RequireRefusal(write.SendTo(database), "a write");
    }
    if (write.kind != ModelWrite::Kind::kAdd || random_.OneIn(2)) {
      model_.Require(write.SendTo(database), "write");
    } else if (const auto sum = database.Increment(write.key, std::stoll(write.value),
                                                   {.expire_after = write.lifetime});
               model_.Require(sum, "increment") &&
               std::to_string(*sum) != write.SumIn(state_, model_)) {
      model_.Complain("increment of " + model_.NameOf(write.slots.begin) + " has a wrong sum");
    }
    RecordCommit({&write, 1});
  }

  void Write(std::span<const ModelWrite> writes) {
    const std::size_t writer = model_.DrawKeyspace();
    std::size_t target = writer;
    batch_.Clear();
    for (const ModelWrite& write : writes) {
      if (std::exchange(target, write.keyspace) != write.keyspace) {
        batch_.For(keyspaces_[target]);
      }
      write.is_expired_put ? batch_.Put(write.key, "expired", {}) : write.SendTo(batch_);
    }
    if (model_.options.has_merges && ModelWrite::IsAnyRefused(writes, state_, model_)) {
      return model_.RequireRefusal(keyspaces_[writer].Write(batch_), "a batch");
    }
    model_.Require(keyspaces_[writer].Write(batch_), "batch");
    RecordCommit(writes);
  }

  void RecordCommit(std::span<const ModelWrite> writes) {
    std::vector<ModelWrite> changes;
    for (const ModelWrite& write : writes) {
      const std::uint32_t old =
          write.kind == ModelWrite::Kind::kAdd ? state_[write.slots.begin] : 0;
      const bool is_padded =
          old != 0 && model_.Value(old).find_first_of(" +\n") != std::string::npos;
      // Followers get a put of the bare number before the add, or from a cluster a put of the sum.
      const bool is_replaced = is_padded && model_.options.is_remote;
      if (is_padded) {
        const std::int64_t added = is_replaced ? std::stoll(write.value) : 0;
        changes.push_back(
            {.slots = write.slots, .value = ModelSum(model_.Value(old), added).value()});
      }
      if (on_commit_ && !is_replaced) {
        changes.push_back(write);
      }
      write.ApplyTo(state_, model_);
    }
    if (on_commit_) {
      on_commit_(changes);
    }
  }

  // An iterator over random bounds of the latest state or a snapshot.
  ModelIterator MakeIterator(std::size_t keyspace, bool reverse) {
    ScanOptions options{.reverse = reverse, .fill_cache = !random_.OneIn(4)};
    const ModelState& state = DrawState(3, options.snapshot);
    const ModelBounds bounds = ModelBounds::Draw(model_, keyspace, options);
    ModelIterator iterator(model_, keyspaces_[keyspace].NewIterator(options), state, bounds);
    iterator.SometimesSkipValues();
    return iterator;
  }

  void Count(std::size_t keyspace) {
    ScanOptions options;
    const ModelState& state = DrawState(3, options.snapshot);
    const ModelBounds bounds = ModelBounds::Draw(model_, keyspace, options);
    bounds.ExpectCount(model_, state, keyspaces_[keyspace].Count(options));
  }

  void CompareAll() {
    for (std::size_t keyspace = 0; keyspace < keyspaces_.size(); ++keyspace) {
      for (const bool reverse : {false, true}) {
        ModelIterator(model_, keyspaces_[keyspace].NewIterator(), state_,
                      {keyspace, model_.SlotsIn(keyspace, "", std::nullopt)})
            .Scan(reverse, model_.keys.size() + 1);
      }
    }
  }

 private:
  struct HeldSnapshot {
    Snapshot snapshot;
    ModelState state;
  };

  // Returns the latest state, or sets `snapshot` and returns its state.
  const ModelState& DrawState(std::uint64_t snapshot_one_in, const Snapshot*& snapshot) {
    if (snapshots_.empty() || !random_.OneIn(snapshot_one_in)) {
      return state_;
    }
    const HeldSnapshot& held = snapshots_[random_.Below(snapshots_.size())];
    snapshot = &held.snapshot;
    return held.state;
  }

  template <typename T>
  void EraseOne(std::deque<T>& held) {
    held.erase(held.begin() + static_cast<std::ptrdiff_t>(random_.Below(held.size())));
  }

  void Batch() {
    std::vector<ModelWrite> writes;
    for (std::uint64_t left = 1 + random_.Below(12); left > 0; --left) {
      writes.push_back(ModelWrite::Draw(model_, model_.DrawKeyspace()));
      writes.back().MostlyAvoidRefusal(state_, model_);
    }
    Write(writes);
  }

  void Get(std::size_t keyspace) {
    const Database& database = keyspaces_[keyspace];
    ReadOptions options;
    const ModelState& state = DrawState(4, options.snapshot);
    options.fill_cache = !random_.OneIn(8);
    const std::size_t slot = model_.DrawSlot(keyspace);
    const std::string& key = model_.KeyOf(slot);
    if (random_.OneIn(8)) {
      if (const auto got = database.GetPinned(key, options); model_.Require(got, "get pinned")) {
        model_.Expect(state, slot, *got ? std::optional((*got)->view()) : std::nullopt,
                      "get pinned");
      }
    } else if (random_.OneIn(8)) {
      model_.ExpectPresence(state, slot, database.Contains(key, options));
    } else if (const auto got = database.Get(key, options); model_.Require(got, "get")) {
      model_.Expect(state, slot, *got, "get");
    }
  }

  void TakeOrReleaseSnapshot(std::size_t keyspace) {
    if (!snapshots_.empty() && (snapshots_.size() >= 6 || random_.OneIn(2))) {
      EraseOne(snapshots_);
    } else {
      snapshots_.push_back({keyspaces_[keyspace].TakeSnapshot(), state_});
    }
  }

  void Scan(std::size_t keyspace) {
    const bool reverse = random_.OneIn(2);
    ModelIterator iterator = MakeIterator(keyspace, reverse);
    std::move(iterator).Scan(reverse, 1 + random_.Below(random_.OneIn(8) ? 2'000 : 60));
  }

  void Walk(std::size_t keyspace) {
    if (iterators_.empty() || (iterators_.size() < 4 && random_.OneIn(300))) {
      iterators_.push_back(MakeIterator(keyspace, false));
    } else if (random_.OneIn(300)) {
      EraseOne(iterators_);
      return;
    }
    iterators_[random_.Below(iterators_.size())].Move();
  }

  ModelContext& model_;
  Random& random_;
  const CommitListener on_commit_;
  ModelState state_;
  std::vector<Database> keyspaces_;
  std::deque<HeldSnapshot> snapshots_;
  std::deque<ModelIterator> iterators_;
  WriteBatch batch_;
};

}  // namespace firn
