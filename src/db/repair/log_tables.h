// SPDX-License-Identifier: Apache-2.0
//
// Buffers replayed writes, and sorts them into a table when the buffer fills. Keeps each key's
// newest value and the operands above it. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/tree/counters.h"
#include "db/version/table_meta.h"
#include "db/version/table_output.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/range_history.h"
#include "wal/log_replay.h"
#include "wal/operations.h"

namespace firn {

class LogTables {
 public:
  // Writes up to `in_tables` are in tables already.
  LogTables(TableOutput& output, SequenceNumber in_tables)
      : output_(output), last_sequence_(in_tables) {}

  Result<void> Add(const LogRecord& record) {
    SequenceNumber next = record.first;
    FIRN_TRY(VisitOperations(record.payload, [&](const BatchOperation& operation) -> Result<void> {
      const SequenceNumber sequence = std::exchange(next, next.Next());
      if (sequence <= last_sequence_) {
        return {};
      }
      last_sequence_ = sequence;
      if (operation.kind == Kind::kRangeDelete) {
        ranges_.Add(operation.Tombstone(sequence));
        return {};
      }
      writes_.push_back({.key_at = bytes_.size(),
                         .key_bytes = static_cast<std::uint32_t>(operation.key.size()),
                         .value_bytes = static_cast<std::uint32_t>(operation.value.size()),
                         .sequence = sequence,
                         .kind = operation.kind});
      bytes_.append(operation.key).append(operation.value);
      return {};
    }));
    return bytes_.size() + writes_.size() * sizeof(Write) < kLogTableBytes ? Result<void>()
                                                                           : Flush();
  }

  Result<void> Flush() {
    if (writes_.empty()) {
      return {};
    }
    std::ranges::sort(writes_, [this](const Write& a, const Write& b) {
      const int order = KeyOf(a).compare(KeyOf(b));
      return order != 0 ? order < 0 : a.sequence > b.sequence;
    });
    FIRN_TRY(output_.Begin(0, writes_.size()));
    std::optional<std::string_view> complete_key;  // Older versions of this key are obsolete.
    for (const Write& write : writes_) {
      const std::string_view key = KeyOf(write);
      if (key == complete_key) {
        continue;
      }
      if (write.kind != Kind::kMerge) {
        complete_key = key;
      }
      const std::string_view value(key.data() + key.size(), write.value_bytes);
      FIRN_TRY(output_.Add(
          {.key = key, .sequence = write.sequence, .kind = write.kind, .value = value}));
    }
    FIRN_TRY_ASSIGN(const std::vector<TableMeta> files, output_.Finish());
    tables_.insert(tables_.end(), files.begin(), files.end());
    writes_.clear();
    bytes_.clear();
    return {};
  }

  // Oldest first, with disjoint sequence ranges.
  const std::vector<TableMeta>& tables() const { return tables_; }
  const RangeHistory& ranges() const { return ranges_; }

  // Includes writes that were already in tables.
  SequenceNumber last_sequence() const { return last_sequence_; }

 private:
  static constexpr std::size_t kLogTableBytes = std::size_t{32} << 20;

  struct Write {
    std::size_t key_at = 0;  // In bytes_; the value follows the key.
    std::uint32_t key_bytes = 0;
    std::uint32_t value_bytes = 0;
    SequenceNumber sequence;
    Kind kind = Kind::kPut;
  };

  std::string_view KeyOf(const Write& write) const {
    return std::string_view(bytes_).substr(write.key_at, write.key_bytes);
  }

  TableOutput& output_;
  SequenceNumber last_sequence_;
  std::string bytes_;
  std::vector<Write> writes_;
  RangeHistory ranges_;
  std::vector<TableMeta> tables_;
};

}  // namespace firn
