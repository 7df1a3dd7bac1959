// SPDX-License-Identifier: Apache-2.0
//
// A transaction with random operations, and the model's verdict on its commit.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "engine/model_run.h"

namespace firn {

class ModelTransaction {
 public:
  ModelTransaction(ModelContext& model, ModelRun& run)
      : model_(model),
        run_(run),
        keyspace_(model.DrawKeyspace()),
        transaction_(run.keyspace(keyspace_).Begin()),
        start_(run.state()),
        view_(start_),
        is_overwritten_(model.slots()),
        is_written_by_others_(model.slots()),
        reads_(model.slots(), Read::kNone) {}
  ModelTransaction(const ModelTransaction&) = delete;
  ModelTransaction& operator=(const ModelTransaction&) = delete;

  void Step() {
    const std::uint64_t draw = model_.random.Below(40);
    if (draw < 14) {
      Write(ModelWrite::Draw(model_, keyspace_));
    } else if (draw < 16) {
      Write(ModelWrite::DrawRangeDelete(model_, keyspace_));
    } else if (draw < 17) {
      for (int i = 0; i < 50; ++i) {
        Write(ModelWrite::Draw(model_, keyspace_));
      }
    } else if (draw < 24) {
      Get();
    } else if (draw < 36) {
      Iterate();
    } else if (draw < 37) {
      Count();
    } else {
      keyspace_ = model_.DrawKeyspace();
      transaction_.For(run_.keyspace(keyspace_));
    }
  }

  void NoteOtherCommit(std::span<const ModelWrite> writes) {
    for (const ModelWrite& write : writes) {
      // A range tombstone can overlap a scan between two slots, so its neighbours count too.
      const std::size_t margin = write.kind == ModelWrite::Kind::kDeleteRange ? 1 : 0;
      Mark(is_written_by_others_, {std::max(write.slots.begin, margin) - margin,
                                   std::min(write.slots.end + margin, model_.slots())});
    }
  }

  // Returns a slot just inside or just outside of what was read, where a wrong verdict is
  // likeliest.
  std::optional<std::size_t> DrawEdge() {
    std::vector<std::size_t> edges;
    for (std::size_t slot = 1; slot < reads_.size(); ++slot) {
      if (reads_[slot - 1] != reads_[slot]) {
        edges.insert(edges.end(), {slot - 1, slot});
      }
    }
    std::erase_if(edges, [this](std::size_t slot) { return !model_.IsUsable(slot); });
    return edges.empty() ? std::nullopt : std::optional(edges[model_.random.Below(edges.size())]);
  }

  // Returns whether it has committed.
  bool Commit() {
    const Result<void> committed = transaction_.Commit();
    if (!committed && committed.error().code == ErrorCode::kConflict) {
      if (writes_.empty() || !MayConflict()) {
        model_.Complain("a commit conflicted without a cause");
      }
      return false;
    }
    if (ModelWrite::IsAnyRefused(writes_, run_.state(), model_)) {
      model_.RequireRefusal(committed, "a commit");
      return false;
    }
    model_.Require(committed, "commit");
    for (std::size_t slot = 0; !writes_.empty() && slot < reads_.size(); ++slot) {
      if (reads_[slot] == Read::kStoredValue && HasChanged(slot)) {
        model_.Complain("a commit missed the change of " + model_.NameOf(slot));
      }
    }
    run_.RecordCommit(writes_);
    return true;
  }

 private:
  // A change to a stored value that was read must conflict. If the transaction's own put or delete
  // hid that value, either verdict is serializable.
  enum class Read : std::uint8_t { kNone, kOwnValue, kStoredValue };

  static void Mark(std::vector<bool>& marks, SlotRange slots) {
    for (std::size_t slot = slots.begin; slot < slots.end; ++slot) {
      marks[slot] = true;
    }
  }

  bool HasChanged(std::size_t slot) const { return run_.state()[slot] != start_[slot]; }

  // A directory may also count the tombstone of a key that was absent and still is.
  bool MayConflict() const {
    for (std::size_t slot = 0; slot < reads_.size(); ++slot) {
      if (reads_[slot] != Read::kNone &&
          (model_.options.is_remote ? HasChanged(slot) : is_written_by_others_[slot])) {
        return true;
      }
    }
    return false;
  }

  void NoteRead(std::size_t slot, const std::vector<bool>& is_overwritten) {
    reads_[slot] =
        std::max(reads_[slot], is_overwritten[slot] ? Read::kOwnValue : Read::kStoredValue);
  }

  void Write(ModelWrite write) {
    write.MostlyAvoidRefusal(view_, model_);
    write.SendTo(transaction_);
    if (write.IsRefusedIn(view_, model_)) {  // Reads of the key fail until it is overwritten.
      const std::size_t slot = write.slots.begin;
      model_.RequireRefusal(transaction_.Get(write.key), "a transaction's get");
      NoteRead(slot, is_overwritten_);
      writes_.push_back(std::move(write));
      write = ModelWrite::At(model_, slot, ModelWrite::Kind::kPut);
      write.SendTo(transaction_);
    }
    write.ApplyTo(view_, model_);
    if (!write.is_merge()) {
      Mark(is_overwritten_, write.slots);
    }
    writes_.push_back(std::move(write));
  }

  void Get() {
    if (model_.random.OneIn(4)) {
      for (const std::size_t slot : CheckMultiGet(model_, transaction_, keyspace_, view_)) {
        NoteRead(slot, is_overwritten_);
      }
      return;
    }
    const std::size_t slot = model_.DrawSlot(keyspace_);
    if (model_.random.OneIn(4)) {
      model_.ExpectPresence(view_, slot, transaction_.Contains(model_.KeyOf(slot)));
    } else if (const auto got = transaction_.Get(model_.KeyOf(slot)); model_.Require(got, "get")) {
      model_.Expect(view_, slot, *got, "transaction's get");
    }
    NoteRead(slot, is_overwritten_);
  }

  void Count() {
    ScanOptions options;
    const ModelBounds bounds = ModelBounds::Draw(model_, keyspace_, options);
    bounds.ExpectCount(model_, view_, transaction_.Count(options));
    for (std::size_t slot = bounds.slots.begin; slot < bounds.slots.end; ++slot) {
      NoteRead(slot, is_overwritten_);
    }
  }

  // An iterator sees only the writes before its creation.
  void Iterate() {
    if (!iterator_ || model_.random.OneIn(3)) {
      ScanOptions options{.reverse = model_.random.OneIn(2)};
      const ModelBounds bounds = ModelBounds::Draw(model_, keyspace_, options);
      iterator_.emplace(model_, transaction_.NewIterator(options), view_, bounds);
      iterator_->SometimesSkipValues();
      iterator_->ReportVisits(
          [this, hidden = is_overwritten_](std::size_t slot) { NoteRead(slot, hidden); });
    }
    model_.random.OneIn(2) ? iterator_->Stride() : iterator_->Move();
  }

  ModelContext& model_;
  ModelRun& run_;
  std::size_t keyspace_;
  Transaction transaction_;
  const ModelState start_;
  ModelState view_;  // Includes the transaction's own writes.
  std::vector<bool> is_overwritten_;
  std::vector<bool> is_written_by_others_;
  std::vector<Read> reads_;
  std::vector<ModelWrite> writes_;
  std::optional<ModelIterator> iterator_;
};

}  // namespace firn
