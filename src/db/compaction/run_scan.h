// SPDX-License-Identifier: Apache-2.0
//
// Combines the inputs of a compaction into one stream in entry order. Each level-0 table is one
// source, as is each sorted level. Tables are released once read. The inputs
// share no entry unless a release before 0.6.0 has left a compaction unfinished (I-V3). Large
// values are not loaded, because every source would hold one. Forward only; not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "db/compaction/plan.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/value_source.h"
#include "sstable/table_cursor.h"
#include "sstable/table_scan.h"

namespace firn {

struct KeyBounds {
  std::string_view lower{};
  std::optional<std::string_view> upper{};  // Exclusive.
};

// Walks tables that follow each other in key order as if they were one.
class RunScan {
 public:
  // Reads about `read_bytes` at once. The bounds must outlive the scan.
  RunScan(TableList tables, std::uint64_t read_bytes, std::size_t shared_prefix,
          const KeyBounds& bounds)
      : tables_(std::move(tables)),
        read_bytes_(read_bytes),
        bounds_(bounds),
        shared_prefix_(shared_prefix) {}

  // Positions on the first entry of the next table. Must be called first.
  Result<void> OpenNext();
  Result<void> Next();
  bool valid() const { return scan_ != nullptr; }
  const Entry& entry() const { return entry_; }
  // See Table::Scan.
  bool value_is_deferred() const { return scan_->value_is_deferred(); }
  std::unique_ptr<ValueSource> OpenValue() const;
  // Estimates the weight (see TableMeta) of the entries from the current one up to `key`.
  std::uint64_t WeightBefore(std::string_view key) const;
  std::uint64_t head() const { return head_; }
  std::uint64_t bytes_read() const { return bytes_read_ + (valid() ? scan_->bytes_read() : 0); }

 private:
  Result<void> Load();
  Result<void> MarkDamaged(Result<void> result) const;

  TableList tables_;
  std::uint64_t read_bytes_;
  KeyBounds bounds_;
  bool passes_upper_ = false;  // The open table does.
  std::size_t next_table_ = 0;
  std::unique_ptr<Table::Scan> scan_;
  Entry entry_;
  std::uint64_t head_ = 0;
  std::size_t shared_prefix_;
  std::uint64_t bytes_read_ = 0;
};

// Each level-0 table is one run, as is each sorted level.
std::vector<TableList> RunsOf(const CompactionPlan& plan);
// The sources share about `memory_bytes` of read buffers.
std::uint64_t ReadBytesOfEach(std::size_t runs, std::size_t memory_bytes);
std::vector<RunScan> SourcesOf(const CompactionPlan& plan, std::size_t memory_bytes,
                               const KeyBounds& bounds = {});

struct EntryOrder {
  const std::vector<RunScan>* sources;

  bool operator()(std::size_t a, std::size_t b) const {
    const RunScan& left = (*sources)[a];
    const RunScan& right = (*sources)[b];
    if (!left.valid() || !right.valid()) {
      return left.valid();
    }
    if (left.head() != right.head()) [[likely]] {
      return left.head() < right.head();
    }
    const int order = left.entry().key.compare(right.entry().key);
    return order != 0 ? order < 0 : left.entry().sequence > right.entry().sequence;
  }
};

}  // namespace firn
