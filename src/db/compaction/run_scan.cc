// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/run_scan.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/key_head.h"
#include "db/compaction/plan.h"
#include "db/compaction/transient_error.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/table_cursor.h"

namespace firn {

namespace {

// Smaller reads would cost more in system calls than they save.
constexpr std::uint64_t kReadBytesMin = std::uint64_t{16} << 10;

// Marks the table that failed. A read error becomes kCorruption, because kIo would be mistaken for
// a write failure.
Result<void> MarkIfDamaged(const TableFile& table, Result<void> result) {
  if (result || IsTransient(result.error(), table)) {
    return result;
  }
  table.MarkDamaged();
  return Error{ErrorCode::kCorruption, result.error().context};
}

// Marks the table as damaged if the value cannot be read.
class ValueOfTable final : public ValueSource {
 public:
  ValueOfTable(std::shared_ptr<const TableFile> table, std::unique_ptr<ValueSource> value)
      : table_(std::move(table)), value_(std::move(value)) {}

  Result<void> Read(std::span<char> out) override {
    return MarkIfDamaged(*table_, value_->Read(out));
  }

 private:
  const std::shared_ptr<const TableFile> table_;
  const std::unique_ptr<ValueSource> value_;
};

}  // namespace

std::vector<TableList> RunsOf(const CompactionPlan& plan) {
  std::vector<TableList> runs;
  for (const CompactionInput& input : plan.inputs) {
    if (input.level > 0 && !input.tables.empty()) {
      runs.push_back(input.tables);
      continue;
    }
    for (const auto& table : input.tables) {
      runs.push_back({table});
    }
  }
  return runs;
}

std::uint64_t ReadBytesOfEach(std::size_t runs, std::size_t memory_bytes) {
  return std::clamp<std::uint64_t>(memory_bytes / std::max<std::size_t>(1, runs), kReadBytesMin,
                                   Table::Scan::kReadBytes);
}

std::vector<RunScan> SourcesOf(const CompactionPlan& plan, std::size_t memory_bytes,
                               const KeyBounds& bounds) {
  std::vector<TableList> runs = RunsOf(plan);
  const std::uint64_t read_bytes = ReadBytesOfEach(runs.size(), memory_bytes);
  // All keys share the common prefix of the bounds.
  const KeyRange range = plan.range();
  const std::size_t shared = CommonPrefix(range.smallest, range.largest);
  std::vector<RunScan> sources;
  sources.reserve(runs.size());
  for (TableList& run : runs) {
    sources.emplace_back(std::move(run), read_bytes, shared, bounds);
  }
  return sources;
}

Result<void> RunScan::OpenNext() {
  do {
    if (scan_ != nullptr) {
      bytes_read_ += scan_->bytes_read();
      scan_.reset();
      tables_[next_table_ - 1].reset();  // Lets the file be deleted once an edit removes it.
    }
    if (next_table_ == tables_.size()) {
      return {};
    }
    const TableFile& file = *tables_[next_table_++];
    passes_upper_ = bounds_.upper && file.meta().largest_key() >= *bounds_.upper;
    Result<std::shared_ptr<const Table>> table = file.Open();
    if (!table) {
      return MarkDamaged(std::move(table).error());
    }
    scan_ = std::make_unique<Table::Scan>(
        *std::move(table), Table::Scan::Cached::kUse, read_bytes_,
        Table::Scan::LargeValues::kDeferred,
        std::max<std::string_view>(bounds_.lower, file.meta().consumed_below));
    FIRN_TRY(MarkDamaged(scan_->status()));
  } while (!scan_->valid());
  return Load();
}

Result<void> RunScan::Load() {
  entry_ = scan_->entry();
  if (passes_upper_ && entry_.key >= *bounds_.upper) {
    bytes_read_ += scan_->bytes_read();
    scan_.reset();
    tables_.clear();
    return {};
  }
  head_ = KeyHead(entry_.key, shared_prefix_);
  return {};
}

Result<void> RunScan::Next() {
  scan_->Next();
  if (scan_->valid()) [[likely]] {
    return Load();
  }
  FIRN_TRY(MarkDamaged(scan_->status()));
  return OpenNext();
}

std::uint64_t RunScan::WeightBefore(std::string_view key) const {
  if (!valid() || entry_.key >= key) {
    return 0;
  }
  const Table& table = scan_->table();
  const double share =
      table.ApproximateFractionBefore(key) - table.ApproximateFractionBefore(entry_.key);
  auto weight = static_cast<std::uint64_t>(
      share * static_cast<double>(tables_[next_table_ - 1]->meta().weight()));
  for (std::size_t i = next_table_; i < tables_.size() && tables_[i]->meta().largest_key() < key;
       ++i) {
    weight += tables_[i]->meta().weight();
  }
  return weight;
}

Result<void> RunScan::MarkDamaged(Result<void> result) const {
  return MarkIfDamaged(*tables_[next_table_ - 1], std::move(result));
}

std::unique_ptr<ValueSource> RunScan::OpenValue() const {
  return std::make_unique<ValueOfTable>(tables_[next_table_ - 1], scan_->OpenValue());
}

}  // namespace firn
