// SPDX-License-Identifier: Apache-2.0
//
// Makes tables of what the log of a damaged database holds. Writes gather in memory and are sorted
// when they are many; of a key the newest value is kept, and all operands that change it. One
// thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "db/format/entry.h"
#include "db/format/range_tombstone.h"
#include "db/repair_output.h"
#include "db/version/version_edit.h"
#include "firn/result.h"
#include "wal/log.h"

namespace firn {

class LogTables {
 public:
  // Numbers from `next` on are free. Writes up to `in_tables` are in tables already.
  LogTables(RepairOutput& output, TableNumber next, SequenceNumber in_tables)
      : output_(output), next_(next), last_sequence_(in_tables) {}

  Result<void> Add(const LogRecord& record);
  // The tables, oldest first, each newer than the one before it.
  Result<std::vector<TableMeta>> Finish();

  const RangeHistory& ranges() const { return ranges_; }

  // Of all writes added, or in tables before.
  SequenceNumber last_sequence() const { return last_sequence_; }

 private:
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
  Result<void> WriteTable();

  RepairOutput& output_;
  TableNumber next_;
  SequenceNumber last_sequence_;
  std::string bytes_;
  std::vector<Write> writes_;
  RangeHistory ranges_;
  std::vector<TableMeta> tables_;
};

}  // namespace firn
