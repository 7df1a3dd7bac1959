// SPDX-License-Identifier: Apache-2.0
//
// Encodes and decodes the operations of a write batch, which are concatenated without a count
// (docs/internals/format/wal.md, "operation"). The decoder is safe on arbitrary input: it yields
// operations within the engine's limits, or an error. Stateless and thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/coding.h"
#include "firn/limits.h"
#include "firn/result.h"
#include "firn/write_batch.h"
#include "format/entry.h"
#include "format/expiry.h"
#include "format/range_tombstone.h"

namespace firn {

struct BatchOperation {
  Kind kind = Kind::kPut;
  std::string_view key;
  std::string_view value;    // Empty for a delete; the exclusive upper bound for a range delete.
  bool reaches_end = false;  // The range delete has no upper bound.

  // Requires a range delete.
  RangeTombstone Tombstone(SequenceNumber sequence) const {
    return {.lower = key,
            .upper = reaches_end ? std::nullopt : std::optional(value),
            .sequence = sequence};
  }
};

// Encodes a put, or any other `kind` that carries a value.
void EncodePut(std::string& out, std::string_view key, std::string_view value,
               Kind kind = Kind::kPut);
// Encodes a put whose value expires at this time. With UnixTime::max(), it is a plain put.
void EncodePutUntil(std::string& out, std::string_view key, std::string_view value,
                    UnixTime expires);
// Copies a valid batch, setting the write time of its merge operands to `now`. An operand loses a
// lifetime that would never end.
std::string WithWriteTimes(std::string_view operations, UnixTime now);
// Copies a valid batch, making its values expire `lifetime` after `now`. Overrides any expiry.
std::string WithLifetimes(std::string_view operations, UnixTime now,
                          std::chrono::milliseconds lifetime);
void EncodeDelete(std::string& out, std::string_view key);
void EncodeRangeDelete(std::string& out, std::string_view lower,
                       const std::optional<std::string_view>& upper);

// Consumes the first operation of `rest`, which must not be empty. Returns kCorruption, or
// kUnsupported for an unknown kind. Errors name the cause but not the file.
Result<BatchOperation> DecodeOperation(std::string_view& rest);

// Calls `visit`, which returns Result<void>, for each operation. Stops at the first error.
template <typename Visit>
Result<void> VisitOperations(std::string_view operations, Visit visit) {
  while (!operations.empty()) {
    FIRN_TRY_ASSIGN(const BatchOperation operation, DecodeOperation(operations));
    FIRN_TRY(visit(operation));
  }
  return {};
}

// Encodes the part of a put or delete before the key, so callers can avoid copying key and value.
// Writes at most kOperationHeadBytesMax bytes to `out` and returns the end pointer.
inline constexpr std::size_t kOperationHeadBytesMax = 1 + 2 * kVarintBytesMax;
inline char* StoreOperationHead(char* out, const BatchOperation& operation) {
  *out++ = static_cast<char>(operation.kind);
  out = StoreVarint(out, operation.key.size());
  return operation.kind == Kind::kDelete ? out : StoreVarint(out, operation.value.size());
}

// In a WriteBatch, a kPutWithExpiry may carry a lifetime in place of its time. Only LifetimeOf can
// tell them apart, and the lifetime becomes a time before the operation is logged or sent.
void EncodePutWithLifetime(std::string& out, std::string_view key, std::string_view value,
                           std::chrono::milliseconds lifetime);
// Returns the lifetime, at least 0 and perhaps kNeverExpires, that a call ending in WithExpiry has
// given an operation of a WriteBatch. Not for a stored operation.
std::optional<std::chrono::milliseconds> LifetimeOf(const BatchOperation& operation);

// Converts an operation to its public form, without a keyspace.
BatchEntry EntryOf(const BatchOperation& operation);

}  // namespace firn
