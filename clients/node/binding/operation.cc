// SPDX-License-Identifier: Apache-2.0
#include "operation.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "db/transaction_attempts.h"

namespace firn::node {
namespace {

std::string_view ValueIn(const Operation& operation) {
  return operation.value ? *operation.value : std::string_view();
}

// `Target` is a Database, a WriteBatch or a Transaction. Ignores the keyspace and the expiry.
template <typename Target, typename... Options>
auto ApplyTo(Target& target, const Operation& operation, const Options&... options) {
  const std::string& key = operation.key;
  switch (operation.kind) {
    case Operation::Kind::kDelete: return target.Delete(key, options...);
    case Operation::Kind::kDeleteRange: return target.DeleteRange(key, operation.value, options...);
    case Operation::Kind::kAdd: return target.Add(key, operation.delta, options...);
    case Operation::Kind::kAppend: return target.Append(key, ValueIn(operation), options...);
    default: return target.Put(key, ValueIn(operation), options...);
  }
}

void AddToBatch(const Operation& operation, std::chrono::system_clock::time_point now,
                WriteBatch& batch) {
  if (!operation.expire_after || operation.kind == Operation::Kind::kDelete) {
    ApplyTo(batch, operation);
  } else if (operation.kind == Operation::Kind::kAdd) {
    batch.AddWithExpiry(operation.key, operation.delta, *operation.expire_after);
  } else if (operation.kind == Operation::Kind::kAppend) {
    batch.AppendWithExpiry(operation.key, ValueIn(operation), *operation.expire_after);
  } else {
    batch.Put(operation.key, ValueIn(operation), now + *operation.expire_after);
  }
}

// A batch's put takes a time, which would come from this machine's clock instead of the leader's.
// An attempt that reads nothing also takes one round trip.
Result<void> WriteWithLifetimes(const Database& cluster,
                                std::span<const Operation* const> operations) {
  const std::unique_ptr<TransactionAttempts> attempts = AsynchronousAttemptsOf(cluster);
  Transaction transaction = attempts->Begin();
  for (const Operation* operation : operations) {
    ApplyOperation(*operation, transaction);
  }
  return transaction.Commit();
}

}  // namespace

void ApplyOperation(const Operation& operation, Transaction& transaction) {
  transaction.For(*operation.keyspace).SetWriteOptions({.expire_after = operation.expire_after});
  ApplyTo(transaction, operation);
}

Result<void> WriteOperations(std::span<const Operation* const> operations, WriteOptions options) {
  if (operations.empty()) {
    return {};
  }
  Database& writer = *operations.front()->keyspace;
  if (operations.size() == 1) {
    options.expire_after = operations.front()->expire_after;
    return ApplyTo(writer, *operations.front(), options);
  }
  const auto expires = [](const Operation* operation) {
    return operation->expire_after.has_value();
  };
  if (writer.is_remote() && std::ranges::any_of(operations, expires)) {
    return WriteWithLifetimes(writer, operations);
  }
  WriteBatch batch;
  const Database* current = &writer;
  const std::chrono::system_clock::time_point now(MonotonicClock().UnixNow());
  for (const Operation* operation : operations) {
    if (std::exchange(current, operation->keyspace.get()) != operation->keyspace.get()) {
      batch.For(*current);
    }
    AddToBatch(*operation, now, batch);
  }
  return writer.Write(batch, options);
}

}  // namespace firn::node
