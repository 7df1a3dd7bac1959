// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/sequence_sharing.h"

#include <algorithm>
#include <utility>

#include "db/version/local_read_scope.h"
#include "format/keyspace.h"
#include "format/keyspace_row.h"
#include "sstable/table_scan.h"

namespace firn {
namespace {

constexpr std::uint64_t kSmallRecordBytesMax = 160;
// The search for operands cannot be cancelled, so it is limited.
constexpr std::uint64_t kOperandScanBytesMax = std::uint64_t{64} << 20;
constexpr std::uint64_t kOperandScanReadBytes = std::uint64_t{64} << 10;

// Returns false also if the table cannot be read locally, or within `bytes_left`.
bool IsFreeOfOperands(const TableFile& table, const KeyRange& range, std::uint64_t& bytes_left) {
  if (bytes_left == 0 || IsDamaged(table)) {
    return false;
  }
  const LocalReadScope local;
  auto opened = table.Open();
  if (!opened) {
    return false;
  }
  Table::Scan scan(*std::move(opened), Table::Scan::Cached::kUse, kOperandScanReadBytes,
                   Table::Scan::LargeValues::kDeferred, range.smallest);
  for (; scan.valid() && scan.entry().key <= range.largest; scan.Next()) {
    const Entry& entry = scan.entry();
    bytes_left -= std::min<std::uint64_t>(bytes_left, entry.key.size() + entry.value.size());
    if (entry.kind == Kind::kMerge || bytes_left == 0) {
      return false;
    }
  }
  return scan.status().has_value();
}

SequenceNumber LargestSequenceIn(const CompactionPlan& plan) {
  SequenceNumber largest{};
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      largest = std::max(largest, table->meta().properties.largest_sequence);
    }
  }
  return largest;
}

}  // namespace

bool AreSequencesCostly(const CompactionPlan& plan) {
  std::uint64_t values = 0;
  std::uint64_t bytes = 0;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      values += table->meta().properties.entry_count - table->meta().properties.tombstone_count;
      bytes += table->meta().uncompressed_bytes();
    }
  }
  return bytes <= values * kSmallRecordBytesMax;
}

SequenceSharing::SequenceSharing(const CompactionPlan& plan, const Version& version,
                                 const Limits& limits) {
  if (!plan.holds.empty()) {  // Sequences decide on which side of a damaged table an entry stays.
    return;
  }
  // All writes in memtables are newer than the inputs, and so are their range tombstones.
  highest_ = std::min(limits.sequence_max, LargestSequenceIn(plan));
  // The sequence of a row in the change log is the end of its batch.
  ceilings_.push_back({KeyspacePrefix(kChangesNumber), KeyspacePrefix(kChangesNumber + 1), {}});
  const KeyRange range = plan.range();
  const std::vector<TableNumber> inputs = plan.input_numbers();
  std::uint64_t scan_bytes = limits.may_scan ? kOperandScanBytesMax : 0;
  for (int level = 0; level < std::max(1, plan.target_level); ++level) {
    for (const auto& table : version.Overlapping(level, range)) {
      const TableMeta& meta = table->meta();
      if (!std::ranges::binary_search(inputs, meta.name.number)) {
        const bool is_old = meta.properties.smallest_sequence <= limits.last_at_open;
        AddCeiling(meta,
                   meta.holds_operands || (is_old && !IsFreeOfOperands(*table, range, scan_bytes)));
      }
    }
  }
  MoveTo({});
}

// A combined operand also stands for writes below the table's smallest sequence.
void SequenceSharing::AddCeiling(const TableMeta& table, bool may_hold_operands) {
  const std::uint64_t oldest = may_hold_operands ? 0 : table.properties.smallest_sequence.value;
  ceilings_.push_back({.lower = std::string(table.smallest_key()),
                       .upper = std::string(table.largest_key()) + '\0',
                       .sequence = {oldest > 0 ? oldest - 1 : 0}});
}

void SequenceSharing::MoveTo(std::string_view key) {
  std::erase_if(ceilings_, [this, key](const Ceiling& ceiling) {
    return ceiling.upper <= key || ceiling.sequence >= highest_;
  });
  current_ = highest_;
  next_boundary_.reset();
  for (const Ceiling& ceiling : ceilings_) {
    const bool applies = ceiling.lower <= key;
    current_ = applies ? std::min(current_, ceiling.sequence) : current_;
    const std::string& boundary = applies ? ceiling.upper : ceiling.lower;
    if (!next_boundary_ || boundary < *next_boundary_) {
      next_boundary_ = boundary;
    }
  }
}

}  // namespace firn
