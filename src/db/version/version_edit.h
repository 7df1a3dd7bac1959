// SPDX-License-Identifier: Apache-2.0
//
// A change to the set of live tables and to the numbers that recovery needs: one record of the
// manifest (docs/format/manifest.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/format/range_tombstone.h"
#include "db/version/table_meta.h"
#include "firn/result.h"

namespace firn {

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
