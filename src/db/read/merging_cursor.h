// SPDX-License-Identifier: Apache-2.0
//
// MergingCursor combines a View's memtables and sorted runs (RunCursor) into one bidirectional
// stream that yields each key once. Sources are ordered newest first, so the first source wins a
// tie without comparing sequences (docs/invariants.md I-V3).
//
// Key heads start after the common prefix of all current keys, so they distinguish neighbours
// however long it is. The prefix is recomputed when a source leaves it.
//
// Running ahead: when a table wins the tournament twice in a row, one binary search counts the
// entries in its block before the runner-up's key. The cursor steps through those without
// comparisons.
//
// Large values are loaded only for the winner.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/key_head.h"
#include "base/loser_tree.h"
#include "db/read/run_cursor.h"
#include "db/read/scan_bounds.h"
#include "db/tree/view.h"
#include "firn/result.h"
#include "format/entry.h"
#include "memtable/memtable.h"
#include "memtable/memtable_cursor.h"
#include "sstable/table_cursor.h"

namespace firn {

// One input of the tournament, with the head of its current key cached.
class MergeSource {
 public:
  // `newest` is an upper bound on the entries' sequences.
  MergeSource(Memtable::Cursor cursor, SequenceNumber newest)
      : cursor_(std::move(cursor)), newest_(newest) {}
  explicit MergeSource(RunCursor cursor) : cursor_(std::move(cursor)) {}

  // Moves the source's cursor. The head is that of the key after `prefix`, if it starts with it.
  template <typename Move>
  void Apply(Move&& move, std::string_view prefix) {
    if (auto* run = std::get_if<RunCursor>(&cursor_)) {
      move(*run);
      valid_ = run->valid();
    } else {
      auto& memtable = *std::get_if<Memtable::Cursor>(&cursor_);
      move(memtable);
      valid_ = memtable.valid();
    }
    TakeHead(prefix);
  }
  void TakeHead(std::string_view prefix) {
    if (valid_) {
      const std::string_view now = key();
      has_prefix_ = now.starts_with(prefix);
      head_ = has_prefix_ ? KeyHead(now, prefix.size()) : 0;
    }
  }

  bool valid() const { return valid_; }
  bool has_prefix() const { return has_prefix_; }
  std::string_view key() const {
    const auto* run = std::get_if<RunCursor>(&cursor_);
    return run != nullptr ? run->key() : std::get_if<Memtable::Cursor>(&cursor_)->key();
  }
  std::uint64_t head() const { return head_; }
  // Unlike state(), these two decode no value.
  SequenceNumber sequence() const {
    const auto* run = std::get_if<RunCursor>(&cursor_);
    return run != nullptr ? run->sequence()
                          : std::get_if<Memtable::Cursor>(&cursor_)->state().sequence;
  }
  Kind kind() const {
    const auto* run = std::get_if<RunCursor>(&cursor_);
    return run != nullptr ? run->kind() : std::get_if<Memtable::Cursor>(&cursor_)->state().kind;
  }
  KeyState state() const {
    const auto* run = std::get_if<RunCursor>(&cursor_);
    return run != nullptr ? run->state() : std::get_if<Memtable::Cursor>(&cursor_)->state();
  }
  std::string_view value() const {
    const auto* run = std::get_if<RunCursor>(&cursor_);
    return run != nullptr ? run->value() : std::get_if<Memtable::Cursor>(&cursor_)->state().value;
  }
  Result<void> status() const {
    const auto* run = std::get_if<RunCursor>(&cursor_);
    return run != nullptr ? run->status() : Result<void>();
  }
  // Shortens a jump to `end` (nullopt: unbounded) so that it skips no table with entries above
  // `sequence`. Returns false if the current table or memtable has such entries.
  bool ShortenJumpAhead(SequenceNumber sequence, std::optional<std::string>& end) const;
  bool ShortenJumpBack(SequenceNumber sequence, std::string& end) const;
  // One of them is null.
  RunCursor* run() { return std::get_if<RunCursor>(&cursor_); }
  Memtable::Cursor* memtable() { return std::get_if<Memtable::Cursor>(&cursor_); }

 private:
  std::variant<Memtable::Cursor, RunCursor> cursor_;
  SequenceNumber newest_;  // Memtables only.
  bool valid_ = false;
  bool has_prefix_ = false;
  std::uint64_t head_ = 0;
};

class MergingCursor {
 public:
  // Yields only keys within `bounds`. `view` and `bounds` must outlive the cursor.
  MergingCursor(const View& view, const ScanBounds& bounds, const RunCursor::Setup& setup);
  MergingCursor(const MergingCursor&) = delete;
  MergingCursor& operator=(const MergingCursor&) = delete;

  // See Table::Cursor.
  void SkipValues();

  // See VisibleCursor. Yields tombstones. Seeks are clamped to the bounds.
  void SeekToFirst();
  void SeekToLast();
  void Seek(std::string_view key);
  void SeekForPrev(std::string_view key);
  void Next();
  void Prev();
  // Like Next and Prev from a tombstone, but skips a whole run if no other source interleaves.
  void NextOverTombstones();
  void PrevOverTombstones();
  // Skips up to `pairs_max` consecutive pairs of a tombstone and the entry that it hides in one
  // other source. Moves only those two sources. Returns the number skipped.
  std::uint64_t SkipHiddenPairs(std::uint64_t pairs_max);
  // Moves all sources without entries above `hidden_up_to` past an empty range that contains the
  // current key, in the current direction. Returns whether any moved.
  bool PassEmptyRange(const EmptyRange& range, SequenceNumber hidden_up_to);
  bool valid() const { return current_ != nullptr; }
  std::string_view key() const { return current_->key(); }
  SequenceNumber sequence() const { return current_->sequence(); }
  Kind kind() const { return current_->kind(); }
  KeyState state() const { return current_->state(); }
  std::string_view value() const { return current_->value(); }
  Result<void> status() const;
  // The table cursors of the valid sources, newest first.
  std::vector<const Table::Cursor*> TableCursors();

 private:
  enum class Direction { kForward, kBackward };
  struct Before {
    const MergingCursor* merge;
    bool operator()(std::size_t a, std::size_t b) const;
  };

  static std::vector<MergeSource> SourcesOf(const View& view, RunCursor::Setup setup);
  template <typename Move>
  void MoveAll(Direction direction, Move&& move);
  template <typename Move>
  void Advance(Move&& move);
  template <typename Move>
  void MoveSource(std::size_t source, Move&& move);
  void TurnAround(Direction direction);
  bool RunOverTombstones(Direction direction);
  bool ComesBefore(std::string_view a, std::string_view b) const {
    return direction_ == Direction::kForward ? a < b : b < a;
  }
  std::optional<std::string_view> NearestBeyondPair() const;
  bool JumpAhead(std::optional<std::string> end, SequenceNumber hidden_up_to);
  bool JumpBack(std::string end, SequenceNumber hidden_up_to);
  void FindPrefix();
  void PrefetchFor(const SeekTarget& target);
  void PrefetchOnward();
  void LoadWinner();
  bool LoadValueOf(RunCursor& run);
  const MergeSource* RunnerUp();
  bool IsBeyondBound(std::string_view key) const;
  std::uint32_t RunLength(Table::Cursor& table, const MergeSource* runner_up) const;

  const ScanBounds& bounds_;
  std::vector<MergeSource> sources_;  // Newest first.
  Direction direction_ = Direction::kForward;
  LoserTree<Before> tree_;
  std::string prefix_;  // Common prefix of the current keys, if there are several sources.
  MergeSource* current_ = nullptr;
  MergeSource* last_winner_ = nullptr;
  bool runner_up_is_equal_ = false;  // Another source is at the current key.
  bool has_moved_on_ = false;        // Has advanced since the last seek.
  std::uint32_t run_left_ = 0;       // Steps in the direction that need no comparison.
  std::string last_key_;             // Copy of the key that a move leaves.
  std::optional<Error> error_;
};

}  // namespace firn
