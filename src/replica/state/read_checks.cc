// SPDX-License-Identifier: Apache-2.0
#include "replica/state/read_checks.h"

#include <cstdint>
#include <string>

#include "base/check.h"
#include "replica/state/span_cursor.h"

namespace firn {
namespace {

Result<bool> HoldsInGroup(const ReadCheck& check, GroupBatch& batch, bool has_keyspaces) {
  if (check.revision >= batch.first_revision) {  // It was read in another history.
    return false;
  }
  if (!check.span.is_range) {
    const std::string key = StoredKeyOf(check.span.keyspace, check.span.start);
    FIRN_TRY_ASSIGN(const TracedRead read, batch.Read(key, ReadMode::kKeysOnly));
    return read.value ? check.count == 1 && read.sequence.value <= check.revision
                      : check.count == 0;
  }
  for (const StoredRange& range : StoredRangesOf(check.span, has_keyspaces)) {
    if (batch.written.Overlaps(range.lower, range.upper)) {
      return false;
    }
  }
  return batch.stored->retry().Run(
      [&] { return HoldsInStore(check, batch.stored->engine(), has_keyspaces); });
}

}  // namespace

// An update or a phantom is a newer row. A delete or an expiry lowers the count.
Result<bool> HoldsInStore(const ReadCheck& check, const Engine& engine,
                          std::optional<bool> has_keyspaces) {
  std::uint64_t count = 0;
  SpanCursor rows(engine, check.span,
                  {.mode = ReadMode::kKeysOnly, .has_keyspaces = has_keyspaces});
  for (; rows.valid(); rows.Next()) {
    if (rows.revision() > check.revision || ++count > check.count) {
      return false;
    }
  }
  FIRN_TRY(rows.status());
  return count == check.count;
}

Result<bool> AreReadsCurrent(const CommitCommand& commit, GroupBatch& batch, bool has_keyspaces) {
  // A row that had expired for the read would be live again, and could stand in for a deleted one.
  if (commit.read_time > batch.time) {
    return false;
  }
  for (const ReadCheck& check : commit.checks) {
    FIRN_TRY_ASSIGN(const bool holds, HoldsInGroup(check, batch, has_keyspaces));
    if (!holds) {
      return false;
    }
  }
  return true;
}

}  // namespace firn
