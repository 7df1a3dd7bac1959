// SPDX-License-Identifier: Apache-2.0
//
// One reader's cursor over a sorted level or a single level-0 table. Opens tables lazily, so moving
// may read from disk. Adds no overhead to Table::Cursor within a table, unless it moves backward in
// a narrowed one. Not thread-safe.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "db/version/version.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/table_cursor.h"

namespace firn {

class RunCursor {
 public:
  struct Setup {
    SequenceNumber as_of;
    bool fill_cache = true;
    bool skips_values = false;
    Table::Cursor::LargeValues large_values = Table::Cursor::LargeValues::kLoaded;
  };

  // `run` must outlive the cursor.
  RunCursor(const SortedRun& run, const Setup& setup) : run_(&run), setup_(setup) {}

  // See Table::Cursor.
  void SkipValues();

  // See VisibleCursor.
  void SeekToFirst();
  void SeekToLast();
  void Seek(std::string_view key);
  void SeekForPrev(std::string_view key);
  // See Table::Cursor. The first step may also request an index partition from the disk.
  void PrefetchIndex(const SeekTarget& target);
  void FindBlock(const SeekTarget& target) {
    if (awaits_partition_) [[unlikely]] {
      AwaitPartition(target);
    }
    if (cursor_) {
      cursor_->FindBlock(WithinTable(target));
    }
  }
  void PrefetchBlock() {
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
    if (!cursor_->valid() || IsAtConsumedKey()) [[unlikely]] {
      SkipBackward();
    }
  }
  bool valid() const { return cursor_.has_value() && cursor_->valid(); }
  std::string_view key() const { return cursor_->key(); }
  SequenceNumber sequence() const { return cursor_->sequence(); }
  Kind kind() const { return cursor_->kind(); }
  KeyState state() const { return cursor_->state(); }
  std::string_view value() const { return cursor_->value(); }
  // Ok, or the error from the last move.
  Result<void> status() const;

  // Returns the nearest table with an entry above `sequence`, searching from the current table
  // forward or backward to `end`. Null if there is none. Requires valid().
  const TableMeta* NewerAhead(SequenceNumber sequence, const std::optional<std::string>& end) const;
  const TableMeta* NewerBehind(SequenceNumber sequence, std::string_view end) const;
  bool IsIn(const TableMeta& table) const { return &run_->tables()[table_]->meta() == &table; }

  // See Table::Cursor.
  bool value_is_deferred() const { return cursor_->value_is_deferred(); }
  void LoadValue() { cursor_->LoadValue(); }

  // See TableMeta. The table's cursor must not step below it. Requires valid().
  std::string_view consumed_below() const { return consumed_below_; }
  // The cursor of the current table, for stepping inside a block. Requires valid().
  Table::Cursor& table_cursor() { return *cursor_; }

 private:
  const TableFile& file() const { return *run_->tables()[table_]; }
  bool IsAtConsumedKey() const {
    return !consumed_below_.empty() && cursor_->key() < consumed_below_;
  }
  // Moves the target of a forward seek past the consumed keys of the current table.
  SeekTarget WithinTable(const SeekTarget& target) const {
    const bool is_forward =
        target.kind == SeekTarget::kFirst || target.kind == SeekTarget::kAtOrAfter;
    return is_forward && target.key < consumed_below_
               ? SeekTarget{SeekTarget::kAtOrAfter, consumed_below_}
               : target;
  }
  void SeekForwardInPartition(const SeekTarget& target);
  bool EnterTable(std::size_t index);
  bool EnterPartition(std::size_t index, OnMiss on_miss = OnMiss::kWait);
  void OpenCursor(const Table& table);
  void AwaitPartition(const SeekTarget& target);
  bool FinishPreparing(const SeekTarget& target);
  std::size_t PartitionCount() const;
  std::size_t TableFor(const SeekTarget& target) const;
  std::size_t PartitionFor(const SeekTarget& target) const;
  void SkipForward();
  void SkipBackward();

  const SortedRun* run_;
  Setup setup_;
  std::size_t table_ = 0;            // Index of the table that cursor_ is in.
  std::size_t partition_ = 0;        // Partition index within that table.
  std::string_view consumed_below_;  // Of that table.
  bool is_seek_prepared_ = false;
  bool awaits_partition_ = false;  // partition_ is requested but not loaded.
  PartitionReference loaded_;      // Pins the current partition of a partitioned table.
  std::optional<Table::Cursor> cursor_;
  std::optional<Error> open_error_;
};

}  // namespace firn
