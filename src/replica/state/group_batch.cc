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
  NoteUnindexed(start);
  ++count;
}

void GroupBatch::WriteEncoded(std::string_view encoded, std::uint64_t operation_count) {
  const std::size_t start = operations.size();
  operations += encoded;
  NoteUnindexed(start);
  count += operation_count;
}

void GroupBatch::NoteUnindexed(std::size_t begin) {
  if (unindexed_.empty() || unindexed_.back().end != begin) {
    unindexed_.push_back({.begin = begin, .first_revision = NextRevision()});
  }
  unindexed_.back().end = operations.size();
}

const GroupWrites& GroupBatch::IndexWrites() {
  for (const Extent& extent : unindexed_) {
    std::string_view rest =
        copies_.emplace_front(operations, extent.begin, extent.end - extent.begin);
    for (std::uint64_t revision = extent.first_revision; !rest.empty(); ++revision) {
      index_.Record(DecodeOperation(rest).value(), revision);
    }
  }
  unindexed_.clear();
  return index_;
}

Result<TracedRead> GroupBatch::Read(std::string_view key, ReadMode mode) {
  std::optional<GroupWrites::Written> own = IndexWrites().Find(key);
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
