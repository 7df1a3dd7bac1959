// SPDX-License-Identifier: Apache-2.0
//
// A cursor over tables that follow each other in key order, as one reader sees them: a sorted
// level, or a single table of level 0. Tables are opened when the cursor comes to them. Moving may
// read from disk; not thread-safe. Costs nothing over Table::Cursor within a table.
#pragma once

#include <optional>
#include <string_view>

#include "db/format/entry.h"
#include "db/version/version.h"
#include "firn/result.h"
#include "sstable/table_cursor.h"

namespace firn {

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

}  // namespace firn
