// SPDX-License-Identifier: Apache-2.0
//
// The operations inside a batch, one after another without a count (docs/format/wal.md,
// "operation"). The decoder is for bytes from disk: whatever it is given, it yields operations
// within the limits of the engine or an error. Thread-safe: no state.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/coding.h"
#include "db/format/entry.h"
#include "db/format/expiry.h"
#include "db/format/range_tombstone.h"
#include "firn/limits.h"
#include "firn/result.h"
#include "firn/write_batch.h"

namespace firn {

// --- Operations.

struct BatchOperation {
  Kind kind = Kind::kPut;
  std::string_view key;
  std::string_view value;    // Empty for a delete. Of a range delete the first key that it spares,
  bool reaches_end = false;  // unless it spares none from `key` on.

  // Of a range delete.
  RangeTombstone Tombstone(SequenceNumber sequence) const {
    return {.lower = key,
            .upper = reaches_end ? std::nullopt : std::optional(value),
            .sequence = sequence};
  }
};

// A put; with another kind that has a value that one.
void EncodePut(std::string& out, std::string_view key, std::string_view value,
               Kind kind = Kind::kPut);
// The same batch, whose operands say that they were written now. Requires a sound one.
std::string WithWritingTimes(std::string_view operations, UnixTime now);
// The same batch, whose values expire so long after now, whatever it says itself. Requires a sound
// one.
std::string WithLifetimes(std::string_view operations, UnixTime now,
                          std::chrono::milliseconds lifetime);
void EncodeDelete(std::string& out, std::string_view key);
void EncodeRangeDelete(std::string& out, std::string_view lower,
                       const std::optional<std::string_view>& upper);

// Takes the first operation off `rest`, which is not empty. kCorruption, or kUnsupported for kinds
// that a later version may know; each says what was wrong, but not in which file.
Result<BatchOperation> DecodeOperation(std::string_view& rest);

// Gives each operation of an encoded batch to `visit`, which returns Result<void>. Stops at the
// first error.
template <typename Visit>
Result<void> VisitOperations(std::string_view operations, Visit visit) {
  while (!operations.empty()) {
    FIRN_TRY_ASSIGN(const BatchOperation operation, DecodeOperation(operations));
    FIRN_TRY(visit(operation));
  }
  return {};
}

// The part of a put or delete before its key: for writers that append key and value from where they
// are. Writes at most kOperationHeadBytesMax bytes at `out`; returns the byte after the last.
inline constexpr std::size_t kOperationHeadBytesMax = 1 + 2 * kVarintBytesMax;
inline char* StoreOperationHead(char* out, const BatchOperation& operation) {
  *out++ = static_cast<char>(operation.kind);
  out = StoreVarint(out, operation.key.size());
  return operation.kind == Kind::kDelete ? out : StoreVarint(out, operation.value.size());
}

// --- Batch entry.

// The operation as users see it, for nobody in particular.
BatchEntry EntryOf(const BatchOperation& operation);

}  // namespace firn
