// SPDX-License-Identifier: Apache-2.0
#include "replica/state/database_row.h"

#include "base/check.h"
#include "base/coding.h"
#include "db/engine.h"

namespace firn {

std::string Encode(const DatabaseRow& row) {
  std::string out(1, row.has_keyspaces ? '\1' : '\0');
  PutVarint(out, static_cast<std::uint64_t>(row.keep_changes_for.count()));
  PutVarint(out, row.last_change);
  if (row.empty_at != 0) {
    PutVarint(out, row.empty_at);
  }
  return out;
}

Result<DatabaseRow> ReadDatabaseRow(const Engine& engine, const Snapshot* snapshot) {
  FIRN_TRY_ASSIGN(const TracedRead read, engine.Get(kDatabaseRowKey, {.snapshot = snapshot}));
  if (!read.value) {
    return DatabaseRow{};
  }
  Decoder in(*read.value);
  const DatabaseRow row{.has_keyspaces = in.Little<std::uint8_t>() != 0,
                        .keep_changes_for = std::chrono::milliseconds(in.Varint()),
                        .last_change = in.Varint(),
                        .empty_at = in.done() ? 0 : in.Varint()};
  if (!in.ok() || !in.done()) {
    return Error{ErrorCode::kCorruption, "the database row is truncated or has trailing bytes"};
  }
  return row;
}

}  // namespace firn
