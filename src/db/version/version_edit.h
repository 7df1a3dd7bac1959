// SPDX-License-Identifier: Apache-2.0
//
// A change to the set of live tables and to the numbers that recovery needs: one record of the
// manifest (docs/format/manifest.md).
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/format/expiry.h"
#include "db/format/range_tombstone.h"
#include "firn/result.h"
#include "sstable/table.h"

namespace firn {

// --- Table meta.
//
// What the manifest says of a table: its name and all that planning a read or a compaction needs,
// so that opening a database opens no table.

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

// --- Version edit.

// How much of the log that stands in for the WAL the tables hold.
struct AppliedPoint {
  std::uint64_t index = 0;
  std::string state;  // Of the replica at that index; opaque to the engine.

  friend bool operator==(const AppliedPoint&, const AppliedPoint&) = default;
};

struct VersionEdit {
  struct Added {
    int level = 0;
    TableMeta table;
  };
  struct Removed {
    int level = 0;
    TableName table;
    // In memory only: it has no entries, so nobody keeps others from removing it first.
    bool may_be_gone = false;
  };

  std::vector<Removed> removed;
  std::vector<Added> added;  // After the removals: a table moved down is in both lists.

  // Newer than all before. They go by themselves as soon as they hide nothing that is in a table.
  RangeSet range_tombstones;
  // In memory only: who may read what was before them (RangeSet::Readers).
  std::vector<SequenceNumber> readers;

  // Absent fields keep their value.
  std::optional<TableNumber> next_table;  // Every number below has been given out.
  std::optional<WalNumber> min_wal;       // Log segments below hold nothing that is not in tables.
  std::optional<SequenceNumber> last_sequence;  // Of all writes in tables.
  // Options::keep_changes_for of the process that wrote the log.
  std::optional<std::chrono::seconds> change_retention;
  std::optional<std::uint64_t> applied_index;  // Of the log that stands in for the WAL.
  std::optional<std::string> replica_state;    // Opaque to the engine; stored with applied_index.
};

std::string Encode(const VersionEdit& edit);
// Appends what Encode makes of one of VersionEdit::added.
void PutAddedTable(std::string& out, int level, const TableMeta& table);
// kCorruption without a place (the caller knows it), or kUnsupported for an unknown field.
Result<VersionEdit> DecodeVersionEdit(std::string_view bytes);

// One edit that makes of an empty version what these, one after the other, make of it: a manifest
// has thousands, and a version has thousands of tables. kCorruption, naming the edit, when one
// removes a table that is not there or adds one that is.
Result<VersionEdit> Combine(std::vector<VersionEdit> edits);

}  // namespace firn
