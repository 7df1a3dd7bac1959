// SPDX-License-Identifier: Apache-2.0
#include "operation.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/async/source.h"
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

void AddToBatch(const Operation& operation, WriteBatch& batch) {
  if (!operation.expire_after || operation.kind == Operation::Kind::kDelete) {
    ApplyTo(batch, operation);
  } else if (operation.kind == Operation::Kind::kAdd) {
    batch.AddWithExpiry(operation.key, operation.delta, *operation.expire_after);
  } else if (operation.kind == Operation::Kind::kAppend) {
    batch.AppendWithExpiry(operation.key, ValueIn(operation), *operation.expire_after);
  } else {
    batch.PutWithExpiry(operation.key, ValueIn(operation), *operation.expire_after);
  }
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

bool IsIncrement(const Operation* operation) { return operation->sum != nullptr; }

// `batch` has the operations. A directory returns the sums of all adds, and a cluster only those
// that it is asked for, because they need read access.
Task<void> WriteWithSums(std::span<const Operation* const> operations, WriteBatch batch,
                         WriteOptions options) {
  const auto& database = internal::DatabaseHandle::Of(*operations.front()->keyspace);
  std::vector<std::int64_t> sums;
  if (database.remote() == nullptr) {
    FIRN_CO_TRY_ASSIGN(sums, database.WriteForSums(batch, options));
  } else {
    FIRN_CO_TRY_ASSIGN(std::vector<remote::Mutation> mutations, database.MutationsOf(batch));
    FIRN_CHECK(mutations.size() == operations.size());
    for (std::size_t i = 0; i < mutations.size(); ++i) {
      mutations[i].returns_sum = IsIncrement(operations[i]);
    }
    FIRN_CO_TRY_ASSIGN(sums,
                       co_await database.remote()->WriteForSums(std::move(mutations), options));
  }
  std::size_t next = 0;
  for (const Operation* operation : operations) {
    if (IsIncrement(operation)) {
      *operation->sum = sums.at(next++);
    } else if (operation->kind == Operation::Kind::kAdd && database.remote() == nullptr) {
      ++next;
    }
  }
  co_return {};
}

}  // namespace

void ApplyOperation(const Operation& operation, Transaction& transaction) {
  // The strongest durability wins, so kProcess leaves the choice to the commit.
  transaction.For(*operation.keyspace)
      .SetWriteOptions(
          {.durability = Durability::kProcess, .expire_after = operation.expire_after});
  ApplyTo(transaction, operation);
}

Task<void> WriteOperations(std::span<const Operation* const> operations, WriteOptions options) {
  if (operations.empty()) {
    return ReadyTask<void>({});
  }
  Database& writer = *operations.front()->keyspace;
  if (operations.size() == 1 && !writer.is_remote() && !IsIncrement(operations.front())) {
    options.expire_after = operations.front()->expire_after;
    return ReadyTask(ApplyTo(writer, *operations.front(), options));
  }
  if (const Operation& first = *operations.front();
      operations.size() == 1 &&
      (first.kind == Operation::Kind::kPut || first.kind == Operation::Kind::kDelete)) {
    options.expire_after = first.expire_after;
    return WriteOneKey(first, options);
  }
  WriteBatch batch;
  const Database* current = &writer;
  for (const Operation* operation : operations) {
    if (std::exchange(current, operation->keyspace.get()) != operation->keyspace.get()) {
      batch.For(*current);
    }
    AddToBatch(*operation, batch);
  }
  if (std::ranges::any_of(operations, IsIncrement)) {
    return WriteWithSums(operations, std::move(batch), options);
  }
  return writer.is_remote() ? async::Write(operations.front()->keyspace, std::move(batch), options)
                            : ReadyTask(writer.Write(batch, options));
}

}  // namespace firn::node
