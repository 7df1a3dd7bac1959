// SPDX-License-Identifier: Apache-2.0
#include "replica/state/group_batch.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "format/operand.h"

namespace firn {

void GroupBatch::Write(const BatchOperation& operation) {
  const std::size_t start = operations.size();
  if (operation.kind == Kind::kRangeDelete) {
    EncodeRangeDelete(operations, operation.key, operation.value);
  } else if (operation.kind == Kind::kDelete) {
    EncodeDelete(operations, operation.key);
  } else {
    EncodePut(operations, operation.key, operation.value, operation.kind);
  }
  if (has_later_reader) {
    std::string_view copy = copies.emplace_front(operations, start);
    written.Record(DecodeOperation(copy).value(), NextRevision());
  }
  ++count;
}

Result<TracedRead> GroupBatch::Read(std::string_view key, ReadMode mode) {
  std::optional<GroupWrites::Written> own = written.Find(key);
  if (!own) {
    return stored->Get(key, mode);
  }
  MergeResult value;
  if (own->kind) {
    value = MergeResult::Of(*own->kind, own->value);
  } else {
    FIRN_TRY_ASSIGN(TracedRead below, stored->Get(key, mode));
    if (below.value && below.trace.expires != UnixTime{0}) {
      value.expires = below.trace.expires;
    }
    value.bytes = std::move(below.value);
  }
  std::ranges::reverse(own->operands);
  FIRN_TRY(ApplyOperands(value, own->operands, {.key = key}));
  return TracedRead{.value = value.IsLive(time) ? std::move(value.bytes) : std::nullopt,
                    .sequence = {own->revision},
                    .trace = {.expires = value.expires.value_or(UnixTime{0})}};
}

}  // namespace firn
