// SPDX-License-Identifier: Apache-2.0
#include "operation.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "db/async/transaction_source.h"
#include "db/database_handle.h"
#include "db/remote/remote_database.h"
#include "db/remote/spans.h"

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
// A transaction that reads nothing also takes one round trip.
Task<void> WriteWithLifetimes(const Database& cluster,
                              std::span<const Operation* const> operations) {
  const auto transaction = std::make_shared<async::TransactionSource>(cluster);
  static_cast<void>(transaction->Write([operations](Transaction& own) {
    for (const Operation* operation : operations) {
      ApplyOperation(*operation, own);
    }
  }));
  return transaction->Commit({});
}

// Unlike a batch, it leaves the key's size to the cluster, whose error names the limit.
Task<void> WriteOneKey(const Operation& operation, WriteOptions options) {
  const internal::DatabaseHandle& cluster = internal::DatabaseHandle::Of(*operation.keyspace);
  return cluster.remote()->Write({{.keyspace = remote::IdOf(cluster.keyspace()),
                                   .kind = operation.kind,
                                   .key = operation.key,
                                   .value = ValueIn(operation)}},
                                 options);
}

}  // namespace

void ApplyOperation(const Operation& operation, Transaction& transaction) {
  transaction.For(*operation.keyspace).SetWriteOptions({.expire_after = operation.expire_after});
  ApplyTo(transaction, operation);
}

Task<void> WriteOperations(std::span<const Operation* const> operations, WriteOptions options) {
  if (operations.empty()) {
    return ReadyTask<void>({});
  }
  Database& writer = *operations.front()->keyspace;
  if (operations.size() == 1 && !writer.is_remote()) {
    options.expire_after = operations.front()->expire_after;
    return ReadyTask(ApplyTo(writer, *operations.front(), options));
  }
  if (const Operation& first = *operations.front();
      operations.size() == 1 && !first.expire_after &&
      (first.kind == Operation::Kind::kPut || first.kind == Operation::Kind::kDelete)) {
    return WriteOneKey(first, options);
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
  return writer.is_remote() ? async::Write(operations.front()->keyspace, std::move(batch), options)
                            : ReadyTask(writer.Write(batch, options));
}

}  // namespace firn::node
