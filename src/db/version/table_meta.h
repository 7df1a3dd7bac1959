// SPDX-License-Identifier: Apache-2.0
//
// What the manifest says of a table: its name and all that planning a read or a compaction needs,
// so that opening a database opens no table.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/strong_id.h"
#include "db/format/expiry.h"
#include "sstable/table.h"

namespace firn {

inline constexpr int kLevelCount = 7;

// The name of a table file: the level it was written for, which it keeps when it is moved down
// unread, and a number that no other table of the database ever has.
struct TableName {
  int birth_level = 0;
  TableNumber number;

  friend auto operator<=>(const TableName&, const TableName&) = default;
};

// "L0_001.sst"
std::string Describe(const TableName& name);
// The name in such a file name; nothing for any other.
std::optional<TableName> ParseTableName(std::string_view file_name);

struct TableMeta {
  TableName name;
  TableProperties properties;
  // No range tombstone up to this one hides anything that the table holds.
  SequenceNumber range_deletes_applied_to{};
  // When at least half of its bytes have expired; 0: never.
  UnixTime half_expired_at{0};
  // Whether it may hold operands that have times; earlier versions must not read it.
  bool holds_operands = false;

  // Whether the tombstone, which overlaps the table, may hide something of it.
  bool MayBeHiddenBy(SequenceNumber range_tombstone) const {
    return properties.smallest_sequence < range_tombstone &&
           range_deletes_applied_to < range_tombstone;
  }
  bool empty() const { return properties.entry_count == 0; }
  std::uint64_t bytes() const { return properties.file_bytes; }
  std::string_view smallest_key() const { return properties.smallest_key; }
  std::string_view largest_key() const { return properties.largest_key; }
};

// Keys in [smallest, largest], both included.
struct KeyRange {
  std::string smallest;
  std::string largest;
  bool is_extended = false;  // Else it may hold nothing yet.

  bool Overlaps(const TableMeta& table) const {
    return !(table.largest_key() < smallest || largest < table.smallest_key());
  }
  void Extend(const TableMeta& table);
};

}  // namespace firn
