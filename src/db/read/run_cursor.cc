// SPDX-License-Identifier: Apache-2.0
#include "db/read/run_cursor.h"

#include <algorithm>
#include <utility>

namespace firn {

// Makes table `index` the current one, open whole or in partitions. False beyond the ends and on an
// error.
bool RunCursor::EnterTable(std::size_t index) {
  open_error_.reset();
  if (index >= run_->tables().size()) {
    cursor_.reset();
    return false;
  }
  if (cursor_ && table_ == index) {
    return true;
  }
  table_ = index;
  consumed_below_ = file().meta().consumed_below;
  cursor_.reset();
  if (Result<void> opened = file().OpenForReads(); !opened) {
    open_error_ = std::move(opened).error();
    return false;
  }
  return true;
}

// Makes that partition of the current table the current one; a whole table is its only partition.
bool RunCursor::EnterPartition(std::size_t index, OnMiss on_miss) {
  if (cursor_ && partition_ == index) {
    return true;
  }
  partition_ = index;
  cursor_.reset();
  if (const Table* whole = file().opened()) {
    // The file keeps the table open, and the run keeps the file.
    OpenCursor(*whole);
    return true;
  }
  Result<PartitionReference> loaded = file().partitioned()->Load(index, setup_.fill_cache, on_miss);
  if (!loaded) {
    open_error_ = std::move(loaded).error();
    return false;
  }
  if (!*loaded) {
    awaits_partition_ = true;
    return false;
  }
  loaded_ = *std::move(loaded);
  OpenCursor(loaded_->table());
  return true;
}

void RunCursor::OpenCursor(const Table& table) {
  cursor_.emplace(table, setup_.as_of, setup_.fill_cache, setup_.large_values);
  if (setup_.skips_values) {
    cursor_->SkipValues();
  }
}

void RunCursor::SkipValues() {
  setup_.skips_values = true;
  if (cursor_) {
    cursor_->SkipValues();
  }
}

std::size_t RunCursor::PartitionCount() const {
  const PartitionedTable* table = file().partitioned();
  return table == nullptr ? 1 : table->partition_count();
}

// Returns an index that EnterTable rejects if no table can hold the target.
std::size_t RunCursor::TableFor(const SeekTarget& target) const {
  const TableList& tables = run_->tables();
  if (!target.has_key()) {
    return target.kind == SeekTarget::kFirst ? 0 : tables.size() - 1;
  }
  const std::size_t index = run_->LowerBound(target.key);
  if (target.kind == SeekTarget::kAtOrBefore &&
      (index == tables.size() || target.key < tables[index]->meta().smallest_key())) {
    return index - 1;  // Index 0 wraps around.
  }
  return index;
}

// The partition of the current table in which the seek starts.
std::size_t RunCursor::PartitionFor(const SeekTarget& target) const {
  const PartitionedTable* table = file().partitioned();
  if (table == nullptr) {
    return 0;
  }
  const SeekTarget within = WithinTable(target);
  const std::size_t last = table->partition_count() - 1;
  if (within.has_key()) {
    return std::min(table->LowerBound(within.key), last);
  }
  return within.kind == SeekTarget::kFirst ? 0 : last;
}

void RunCursor::PrefetchIndex(const SeekTarget& target) {
  is_seek_prepared_ = true;
  if (EnterTable(TableFor(target)) && EnterPartition(PartitionFor(target), OnMiss::kRequest)) {
    cursor_->PrefetchIndex(WithinTable(target));
  }
}

void RunCursor::AwaitPartition(const SeekTarget& target) {
  awaits_partition_ = false;
  if (EnterPartition(partition_)) {
    cursor_->PrefetchIndex(WithinTable(target));
  }
}

// Returns whether cursor_ is in the table and partition of the target.
bool RunCursor::FinishPreparing(const SeekTarget& target) {
  if (std::exchange(is_seek_prepared_, false)) {
    return cursor_.has_value();
  }
  return EnterTable(TableFor(target)) && EnterPartition(PartitionFor(target));
}

void RunCursor::SeekForwardInPartition(const SeekTarget& target) {
  const SeekTarget within = WithinTable(target);
  within.has_key() ? cursor_->Seek(within.key) : cursor_->SeekToFirst();
}

void RunCursor::SeekToFirst() {
  if (FinishPreparing({SeekTarget::kFirst})) {
    SeekForwardInPartition({SeekTarget::kFirst});
    SkipForward();
  }
}

void RunCursor::SeekToLast() {
  if (FinishPreparing({SeekTarget::kLast})) {
    cursor_->SeekToLast();
    SkipBackward();
  }
}

void RunCursor::Seek(std::string_view key) {
  if (FinishPreparing({SeekTarget::kAtOrAfter, key})) {
    SeekForwardInPartition({SeekTarget::kAtOrAfter, key});
    SkipForward();
  }
}

void RunCursor::SeekForPrev(std::string_view key) {
  if (FinishPreparing({SeekTarget::kAtOrBefore, key})) {
    cursor_->SeekForPrev(key);
    SkipBackward();
  }
}

// The rest of a table or partition may hold no visible entry.
void RunCursor::SkipForward() {
  while (!cursor_->valid() && cursor_->status().has_value()) {
    const bool is_last = partition_ + 1 >= PartitionCount();
    if ((is_last && !EnterTable(table_ + 1)) ||
        !EnterPartition(is_last ? PartitionFor({SeekTarget::kFirst}) : partition_ + 1)) {
      return;
    }
    SeekForwardInPartition({SeekTarget::kFirst});
  }
}

void RunCursor::SkipBackward() {
  while (cursor_->valid() ? IsAtConsumedKey() : cursor_->status().has_value()) {
    const bool is_first = partition_ == 0 || cursor_->valid();
    if ((is_first && !EnterTable(table_ - 1)) ||
        !EnterPartition(is_first ? PartitionCount() - 1 : partition_ - 1)) {
      return;
    }
    cursor_->SeekToLast();
  }
}

const TableMeta* RunCursor::NewerAhead(SequenceNumber sequence,
                                       const std::optional<std::string>& end) const {
  const TableList& tables = run_->tables();
  for (std::size_t i = table_; i < tables.size(); ++i) {
    const TableMeta& table = tables[i]->meta();
    if (end && table.smallest_key() >= *end) {
      break;
    }
    if (table.properties.largest_sequence > sequence) {
      return &table;
    }
  }
  return nullptr;
}

const TableMeta* RunCursor::NewerBehind(SequenceNumber sequence, std::string_view end) const {
  const TableList& tables = run_->tables();
  for (std::size_t i = table_ + 1; i-- > 0;) {
    const TableMeta& table = tables[i]->meta();
    if (table.largest_key() < end) {
      break;
    }
    if (table.properties.largest_sequence > sequence) {
      return &table;
    }
  }
  return nullptr;
}

Result<void> RunCursor::status() const {
  if (open_error_) {
    return *open_error_;
  }
  return cursor_ ? cursor_->status() : Result<void>();
}

}  // namespace firn
