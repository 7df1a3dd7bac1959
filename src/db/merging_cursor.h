// SPDX-License-Identifier: Apache-2.0
//
// Merges what a View holds into one stream of keys in either direction: each key once, as its
// newest source has it. Sources stand newest first, so of equal keys the one in the first source
// counts; that needs no look at sequences (docs/invariants.md I-V3).
//
// Heads are taken after the prefix that the current keys of all sources share, so that they tell
// neighbours apart however long that is; when a source leaves the prefix, it is found anew.
//
// Running ahead: when the winner of the tournament is a table and wins for the second time, the
// cursor finds by one binary search how many entries of the table's current block lie before the
// runner-up's key, and steps through those without another comparison.
//
// Only the winner has its value in memory if that is large.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/key_head.h"
#include "base/loser_tree.h"
#include "db/format/entry.h"
#include "db/read_set.h"
#include "db/version/version.h"
#include "db/view.h"
#include "firn/result.h"
#include "memtable/memtable.h"
#include "sstable/table_cursor.h"

namespace firn {

// --- Run cursor.
//
// A cursor over tables that follow each other in key order, as one reader sees them: a sorted
// level, or a single table of level 0. Tables are opened when the cursor comes to them. Moving may
// read from disk; not thread-safe. Costs nothing over Table::Cursor within a table.

class RunCursor {
 public:
  struct Setup {
    SequenceNumber as_of;
    bool fill_cache = true;
    Table::Cursor::LargeValues large_values = Table::Cursor::LargeValues::kLoaded;
  };

  // `run` must outlive the cursor.
  RunCursor(const SortedRun& run, const Setup& setup) : run_(&run), setup_(setup) {}

  // As VisibleCursor.
  void SeekToFirst();
  void SeekToLast();
  void Seek(std::string_view key);
  void SeekForPrev(std::string_view key);
  // As those of Table::Cursor.
  void PrefetchIndex(std::string_view key);
  void FindBlock(std::string_view key) {
    if (cursor_) {
      cursor_->FindBlock(key);
    }
  }
  void PrefetchBlock() const {
    if (cursor_) {
      cursor_->PrefetchBlock();
    }
  }
  void Next() {
    cursor_->Next();
    if (!cursor_->valid()) [[unlikely]] {
      SkipForward();
    }
  }
  void Prev() {
    cursor_->Prev();
    if (!cursor_->valid()) [[unlikely]] {
      SkipBackward();
    }
  }
  bool valid() const { return cursor_.has_value() && cursor_->valid(); }
  std::string_view key() const { return cursor_->key(); }
  KeyState state() const { return cursor_->state(); }
  std::string_view value() const { return cursor_->value(); }
  // Ok, or why the last move ended nowhere.
  Result<void> status() const;

  // The first table from the current one on, or the last one up to it, that has an entry above
  // `sequence`, and keys in front of `end` or from there on; null if none has. Requires valid().
  const TableMeta* NewerAhead(SequenceNumber sequence, const std::optional<std::string>& end) const;
  const TableMeta* NewerBehind(SequenceNumber sequence, std::string_view end) const;
  bool IsIn(const TableMeta& table) const { return &run_->tables()[table_]->meta() == &table; }

  // As those of Table::Cursor.
  bool value_is_left_out() const { return cursor_->value_is_left_out(); }
  void LoadValue() { cursor_->LoadValue(); }

  // The cursor of the current table, for stepping inside a block. Requires valid().
  Table::Cursor& table_cursor() { return *cursor_; }

 private:
  const TableFile& file() const { return *run_->tables()[table_]; }
  bool EnterTable(std::size_t index);
  bool EnterPartition(std::size_t index);
  std::size_t PartitionCount() const;
  std::size_t PartitionFor(std::string_view key) const;
  void SkipForward();
  void SkipBackward();

  const SortedRun* run_;
  Setup setup_;
  std::size_t table_ = 0;      // Index of the table that cursor_ is in.
  std::size_t partition_ = 0;  // Of that table.
  bool has_aimed_ = false;
  PartitionReference loaded_;  // What cursor_ is in, if its table is open in partitions.
  std::optional<Table::Cursor> cursor_;
  std::optional<Error> open_error_;
};

// --- Merging cursor.

// One source with its current key where the tournament can compare it.
class MergeSource {
 public:
  // `newest` is not below the sequence of any entry.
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
  // Shortens a jump over keys in front of `end` (none: over all), or from `end` on, so that it
  // leaves out no table with entries above `sequence`. False: it would begin in such a source.
  bool ShortenJumpAhead(SequenceNumber sequence, std::optional<std::string>& end) const;
  bool ShortenJumpBack(SequenceNumber sequence, std::string& end) const;
  // One of them is null.
  RunCursor* run() { return std::get_if<RunCursor>(&cursor_); }
  Memtable::Cursor* memtable() { return std::get_if<Memtable::Cursor>(&cursor_); }

 private:
  std::variant<Memtable::Cursor, RunCursor> cursor_;
  SequenceNumber newest_;  // Of a memtable.
  bool valid_ = false;
  bool has_prefix_ = false;
  std::uint64_t head_ = 0;
};

class MergingCursor {
 public:
  // Shows keys within `bounds` only. `view` and `bounds` must outlive the cursor.
  MergingCursor(const View& view, const ScanBounds& bounds, const RunCursor::Setup& setup);
  MergingCursor(const MergingCursor&) = delete;
  MergingCursor& operator=(const MergingCursor&) = delete;

  // As VisibleCursor; tombstones are shown. Seeks beyond a bound end at the bound.
  void SeekToFirst();
  void SeekToLast();
  void Seek(std::string_view key);
  void SeekForPrev(std::string_view key);
  void Next();
  void Prev();
  // The same from a tombstone; many at a time where no other source has anything to say to them.
  void NextOverTombstones();
  void PrevOverTombstones();
  // From a tombstone that hides an entry of one other source: past both, and those that follow
  // them, up to `pairs_max`, without the others. Returns how many; 0 where there is no such pair.
  std::uint64_t PassHiddenPairs(std::uint64_t pairs_max);
  // From a key in a range in which the reader sees nothing: leads all sources out of it that hold
  // no entry above `hidden_up_to`, in the direction of the last move. Returns whether any was.
  bool PassEmptyRange(const EmptyRange& range, SequenceNumber hidden_up_to);
  bool valid() const { return current_ != nullptr; }
  std::string_view key() const { return current_->key(); }
  KeyState state() const { return current_->state(); }
  std::string_view value() const { return current_->value(); }
  Result<void> status() const { return error_ ? Result<void>(*error_) : Result<void>(); }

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
  void PrefetchFor(std::string_view key);
  void PrefetchOnward();
  void ShowWinner();
  bool LoadValueOf(RunCursor& run);
  const MergeSource* RunnerUp();
  bool IsBeyondBound(std::string_view key) const;
  std::uint32_t RunLength(Table::Cursor& table, const MergeSource* runner_up) const;

  const ScanBounds& bounds_;
  std::vector<MergeSource> sources_;  // Newest first.
  Direction direction_ = Direction::kForward;
  LoserTree<Before> tree_;
  std::string prefix_;  // Of the current keys of all sources, where there are several.
  MergeSource* current_ = nullptr;
  MergeSource* last_winner_ = nullptr;
  bool runner_up_is_equal_ = false;  // Another source stands on the current key.
  bool has_moved_on_ = false;        // Since all sources were positioned.
  std::uint32_t run_left_ = 0;       // Steps in the direction that need no comparison.
  std::string last_key_;             // Where a move needs the key it leaves.
  std::optional<Error> error_;
};

}  // namespace firn
