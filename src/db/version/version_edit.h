// SPDX-License-Identifier: Apache-2.0
//
// A version edit is one manifest record (docs/internals/format/manifest.md): a change to the set of
// live tables and to the counters that recovery needs.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/elapsed_time.h"
#include "base/strong_id.h"
#include "db/version/applied_point.h"
#include "db/version/table_meta.h"
#include "firn/result.h"
#include "format/range_set.h"

namespace firn {

struct VersionEdit {
  // Both also describe blob files, for which the level is ignored.
  struct Added {
    int level = 0;
    TableMeta table;
  };
  struct Removed {
    int level = 0;
    TableName table;
    // Not persisted. Empty tables are never marked busy, so another job may remove one first.
    bool may_be_gone = false;
  };

  std::vector<Removed> removed;
  std::vector<Added> added;  // After the removals: a moved or narrowed table is in both lists.

  // Newer than all earlier ones. Each is dropped automatically once it hides no table entry.
  RangeSet range_tombstones;
  // Not persisted. The readers that may predate these tombstones (RangeSet::LiveSnapshots).
  std::vector<SequenceNumber> readers;

  // Absent fields keep their value.
  std::optional<TableNumber> next_table;        // All lower numbers are allocated.
  std::optional<WalNumber> min_wal;             // Older log segments are fully flushed.
  std::optional<SequenceNumber> last_sequence;  // The newest write in any table.
  // Options::keep_changes_for of the process that wrote the log.
  std::optional<std::chrono::seconds> change_retention;
  std::optional<std::uint64_t> applied_index;  // Index in the log that replaces the WAL.
  std::optional<std::string> replica_state;    // Opaque to the engine; stored with applied_index.
  // Only where the wall clock cannot stand in for it (docs/internals/format/manifest.md).
  std::optional<TimeRecord> time;
};

std::string Encode(const VersionEdit& edit);
// Appends the encoding of one element of VersionEdit::added.
void PutAddedTable(std::string& out, int level, const TableMeta& table);
// Encodes the same fields as for VersionEdit::range_tombstones, in pieces of bounded size. Stops at
// the first error of `take`.
Result<void> EncodeInPieces(const RangeSet& range_tombstones,
                            const std::function<Result<void>(std::string_view)>& take);
// Fails with kCorruption (the caller adds the location), or kUnsupported for an unknown field.
Result<VersionEdit> DecodeVersionEdit(std::string_view bytes);

// Collapses edits that start from an empty version into one. Applying thousands of edits to
// thousands of tables one by one would be slow. kCorruption names an edit that removes a missing
// table or adds a duplicate.
Result<VersionEdit> Combine(std::vector<VersionEdit> edits);

}  // namespace firn
