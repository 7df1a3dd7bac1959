// SPDX-License-Identifier: Apache-2.0
//
// Implements firn::Iterator: a merging cursor over one View that skips point and range deletions.
// Holds the View, the directory lock and any snapshot. It cannot move in a forked child, because
// another thread may have been modifying a memtable.
//
// A long walk over tombstones consults and updates the TombstoneSkipCache. A deleted range
// is skipped in one step.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/fork.h"
#include "db/read/iterator_handle.h"
#include "db/read/merged_value.h"
#include "db/read/merging_cursor.h"
#include "db/read/point_read.h"
#include "db/read/range_deletions.h"
#include "db/read/read_set.h"
#include "db/tree/replicated_time.h"
#include "db/tree/view.h"
#include "firn/database.h"
#include "format/keyspace.h"
#include "format/range_tombstone.h"

namespace firn::internal {

class DatabaseIterator final : public IteratorHandle {
 public:
  struct Setup {
    ViewHold hold;
    SequenceNumber sequence;
    // The View holds all writes up to this; published before it was taken.
    SequenceNumber complete;
    ScanBounds bounds;
    std::optional<Snapshot> snapshot;
    bool fill_cache = true;
    ScanScope scope = ScanScope::kAll;
    std::shared_ptr<const MergeRegistry> merges{};  // May be null.
    UnixTime now{0};
    UnixTime wall_offset{0};  // For expires().
    SnapshotTime* snapshot_time = nullptr;
  };

  // If `usable` is an error, the iterator is empty and reports it as its status.
  DatabaseIterator(Setup setup, Result<void> usable)
      : setup_(std::move(setup)),
        usable_(std::move(usable)),
        horizon_{.complete = std::min(setup_->complete, setup_->sequence),
                 .as_of = setup_->sequence,
                 .time = setup_->now},
        merge_(*setup_->hold.view, setup_->bounds,
               RunCursor::Setup{.as_of = setup_->sequence, .fill_cache = setup_->fill_cache}),
        ranges_(*setup_->hold.view, setup_->sequence, setup_->scope == ScanScope::kAllButKeyspaces),
        prefix_bytes_(setup_->scope == ScanScope::kOneKeyspace ? kKeyspacePrefixBytes : 0) {}

  // Records in `reads` which keys the iterator passes. Call before the first seek.
  void TrackReads(std::shared_ptr<ReadSet> reads) { reads_ = std::move(reads); }

  void SkipValues() {
    mode_ = ReadMode::kKeysOnly;
    merge_->SkipValues();
  }

  void SeekToFirst() {
    Move<true>([this](MergingCursor& merge) {
      NoteSeek("", true);
      merge.SeekToFirst();
    });
  }
  void SeekToLast() {
    Move<false>([this](MergingCursor& merge) {
      NoteSeek(std::nullopt, false);
      merge.SeekToLast();
    });
  }
  void Seek(std::string_view target) {
    Move<true>([this, stored = Stored(target)](MergingCursor& merge) {
      NoteSeek(stored, true);
      merge.Seek(stored);
    });
  }
  void SeekForPrev(std::string_view target) {
    Move<false>([this, stored = Stored(target)](MergingCursor& merge) {
      NoteSeek(stored, false);
      merge.SeekForPrev(stored);
    });
  }
  void Next() {
    Move<true>([](MergingCursor& merge) { merge.Next(); });
  }
  void Prev() {
    Move<false>([](MergingCursor& merge) { merge.Prev(); });
  }

  bool valid() const { return merge_->valid() && usable_.has_value(); }
  std::string_view key() const {
    std::string_view key = merge_->key();
    key.remove_prefix(std::min(prefix_bytes_, key.size()));  // A malformed page may cut it short.
    return key;
  }
  std::string_view value() const {
    if (mode_ == ReadMode::kKeysOnly) [[unlikely]] {
      return "";
    }
    return has_own_value_ ? own_value_ : merge_->value();
  }
  // By the wall clock. A replica's times have no offset.
  std::optional<UnixTime> expires() const {
    return has_own_value_ && own_expiry_ ? std::optional(Shifted(*own_expiry_, setup_->wall_offset))
                                         : std::nullopt;
  }
  SequenceNumber sequence() const { return merge_->sequence(); }
  Result<void> status() const {
    if (!usable_) {
      return usable_;
    }
    return merge_->status();
  }
  // Tombstone steps beyond kShortWalk. Tests measure this instead of time.
  std::uint64_t long_walk_steps() const { return long_walk_steps_; }

 private:
  // Longer walks are rare, and justify using the skip cache.
  static constexpr unsigned kShortWalk = 32;

  [[gnu::always_inline]] bool MayMove() {
    if (merge_.is_inherited() || lacks_value_) [[unlikely]] {
      UpdateUsable();
    }
    return usable_.has_value();
  }
  [[gnu::noinline]] void UpdateUsable() {
    lacks_value_ = false;
    usable_ = merge_.is_inherited() ? BelongsToParent() : Result<void>();
  }
  std::string_view Stored(std::string_view target) {
    if (prefix_bytes_ == 0) {
      return target;
    }
    target_.assign(setup_->bounds.lower, 0, prefix_bytes_).append(target);
    return target_;
  }
  void NoteSeek(std::optional<std::string_view> target, bool forward) {
    values_loaded_ = values_requested_ = 0;
    if (reads_ != nullptr) [[unlikely]] {
      StartReadRange(target, forward);
    }
  }
  bool AtTombstone() const { return merge_->kind() == Kind::kDelete; }
  bool AtHidden(bool forward) {
    has_own_value_ = false;
    if (!merge_->valid()) {
      return false;
    }
    if (!ranges_->empty() && ranges_->Hide(merge_->key(), merge_->sequence())) {
      return true;
    }
    const Kind kind = merge_->kind();
    return kind != Kind::kPut && (kind == Kind::kDelete || !ResolveValue(forward));
  }

  template <bool Forward, typename Step>
  void Move(Step&& step) {
    if (MayMove()) {
      unsigned steps = 0;
      for (step(*merge_); AtHidden(Forward); Pass(Forward)) {
        if (++steps == kShortWalk) {
          SkipManyTombstones(Forward);
          break;
        }
      }
      if (reads_ != nullptr) [[unlikely]] {
        ExtendReadRange(Forward);
      }
    }
  }

  // Out-of-line members are hidden explicitly, because public headers name this class.
  [[gnu::visibility("hidden")]] void SkipManyTombstones(bool forward);
  [[gnu::visibility("hidden")]] void Pass(bool forward);
  [[gnu::visibility("hidden")]] bool LeaveDeletedRange();
  [[gnu::visibility("hidden")]] bool ResolveValue(bool forward);
  [[gnu::visibility("hidden")]] Result<bool> LoadOwnValue(bool forward);
  [[gnu::visibility("hidden")]] Result<std::string_view> LoadSeparated(const KeyState& reference,
                                                                       bool forward);
  [[gnu::visibility("hidden")]] void RequestUpcomingValues(bool forward);
  [[gnu::visibility("hidden")]] void StartReadRange(std::optional<std::string_view> target,
                                                    bool forward);
  [[gnu::visibility("hidden")]] void ExtendReadRange(bool forward);
  [[gnu::visibility("hidden")]] bool IsOutdated(const EmptyRange& range) const;
  [[gnu::visibility("hidden")]] void Remember(std::string from, bool forward);

  const ForkSafe<Setup> setup_;
  Result<void> usable_;
  const ReadHorizon horizon_;
  ForkSafe<MergingCursor> merge_;
  ForkSafe<RangeDeletions> ranges_;
  const std::size_t prefix_bytes_;  // Keyspace prefix, stripped from returned keys.
  std::string target_;
  std::string_view own_value_;  // The loaded, decoded or merged value.
  std::string own_bytes_;       // Holds it, unless a block does.
  std::optional<UnixTime> own_expiry_;
  ForkSafe<ReadContext::BlockReference> own_block_;
  unsigned values_loaded_ = 0;     // Since the last seek.
  unsigned values_requested_ = 0;  // The value of values_loaded_ after the last requested one.
  ReadMode mode_ = ReadMode::kValues;
  bool has_own_value_ = false;
  bool lacks_value_ = false;           // usable_ holds the reason until the next move.
  std::uint64_t passed_in_range_ = 0;  // Range-deleted entries skipped one by one.
  std::uint64_t long_walk_steps_ = 0;
  UnixTime last_expiry_{0};         // The latest among the expired entries passed so far.
  std::shared_ptr<ReadSet> reads_;  // Null outside transactions.
  std::size_t read_range_ = 0;
};

}  // namespace firn::internal
