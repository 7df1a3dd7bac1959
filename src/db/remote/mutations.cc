// SPDX-License-Identifier: Apache-2.0
#include "db/remote/mutations.h"

#include <algorithm>
#include <cstdint>

#include "base/check.h"
#include "db/read/expiry_margin.h"
#include "db/remote/spans.h"
#include "db/remote/unsupported.h"
#include "format/addition.h"
#include "format/expiry.h"

namespace firn::remote {
namespace {

std::uint64_t PositiveMilliseconds(std::chrono::milliseconds time) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(time.count(), 1));
}

void SetLifetime(Mutation& mutation, std::optional<std::chrono::milliseconds> lifetime) {
  using enum BatchEntry::Kind;
  if (!lifetime || mutation.kind == kDelete || mutation.kind == kDeleteRange) {
    return;
  }
  const bool has_expired = mutation.kind == kPut && lifetime->count() <= 0;
  mutation.never_expires = *lifetime == kNeverExpires;
  mutation.expires_at_ms = has_expired ? 1 : 0;
  mutation.expire_after_ms =
      has_expired || mutation.never_expires ? 0 : PositiveMilliseconds(*lifetime);
}

Mutation MutationOf(const BatchOperation& operation, const KeyspaceId& keyspace) {
  const BatchEntry entry = EntryOf(operation);
  Mutation mutation{.keyspace = keyspace,
                    .kind = entry.kind,
                    .key = entry.key,
                    .value = entry.value,
                    .upper = entry.upper};
  if (entry.kind == BatchEntry::Kind::kAdd) {
    mutation.delta = IntegerOrZero(entry.value);
  }
  if (const std::optional<std::chrono::milliseconds> lifetime = LifetimeOf(operation)) {
    SetLifetime(mutation, lifetime);
  } else if (operation.kind == Kind::kPutWithExpiry) {
    mutation.expires_at_ms = PositiveMilliseconds(ExpiryOf(operation.value));
  }
  return mutation;
}

}  // namespace

Result<void> AppendMutations(std::string_view operations, const KeyspaceId& keyspace,
                             std::vector<Mutation>& mutations) {
  while (!operations.empty()) {
    const Result<BatchOperation> operation = DecodeOperation(operations);
    if (!operation) {  // The decoder takes an oversized key or value for corruption.
      return Error{ErrorCode::kInvalidArgument, operation.error().context};
    }
    const Mutation mutation = MutationOf(*operation, keyspace);
    if (mutation.kind == BatchEntry::Kind::kMerge) {
      return Unsupported("a merge", "use add, append or a transaction");
    }
    mutations.push_back(mutation);
  }
  return {};
}

Result<void> ApplyWriteOptions(const WriteOptions& options, std::span<Mutation> mutations) {
  if (options.applied_index) {
    return Unsupported("write option applied_index", "store the index in a key of the same batch");
  }
  for (Mutation& mutation : mutations) {
    SetLifetime(mutation, options.expire_after);
  }
  return {};
}

KeySet KeysWrittenBy(std::span<const Mutation> mutations) {
  KeySet keys;
  for (const Mutation& mutation : mutations) {
    AddStoredKeys({.keyspace = mutation.keyspace,
                   .lower = mutation.key,
                   .upper = mutation.upper,
                   .is_key = mutation.kind != BatchEntry::Kind::kDeleteRange},
                  keys);
  }
  return keys;
}

std::set<std::string> KeysRenewedBy(std::span<const Mutation> mutations) {
  RenewalFinder finder;
  for (const Mutation& mutation : mutations) {
    const std::uint32_t number = mutation.keyspace.number;
    const std::string key = (number != 0 ? KeyspacePrefix(number) : "") + std::string(mutation.key);
    switch (mutation.kind) {
      case BatchEntry::Kind::kPut: finder.Note(Kind::kPut, key); break;
      case BatchEntry::Kind::kDelete: finder.Note(Kind::kDelete, key); break;
      case BatchEntry::Kind::kDeleteRange: finder.Note(Kind::kRangeDelete, key); break;
      default: finder.Note(Kind::kMerge, key);
    }
  }
  return {finder.keys.begin(), finder.keys.end()};
}

}  // namespace firn::remote
