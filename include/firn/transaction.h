// SPDX-License-Identifier: Apache-2.0
//
// Optimistic, serializable transactions. A transaction sees the database as of its start, plus its
// own writes. It commits atomically, provided that nothing it read has changed, including absent
// keys and scanned ranges. It takes no locks: on a conflict, Commit returns kConflict and the
// caller must start over. Database::Transact retries, and delays conflicting writes if it must.
//
//   database.Transact([&](firn::Transaction& transaction) -> firn::Result<void> {
//     const auto seats = transaction.Get("seats");  // …
//     transaction.Put("seats", "41");
//     return {};
//   });
//
// A transaction is not thread-safe, but any number may run concurrently. Keep them short, because
// each holds a snapshot.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "firn/iterator.h"
#include "firn/options.h"
#include "firn/result.h"

#pragma GCC visibility push(default)
namespace firn {

class Database;

namespace internal {
class OpenTransaction;
}  // namespace internal

class Transaction {
 public:
  explicit Transaction(std::unique_ptr<internal::OpenTransaction> implementation);
  Transaction(Transaction&&) noexcept;
  Transaction& operator=(Transaction&&) noexcept;
  ~Transaction();  // Discards uncommitted writes.

  // Selects the keyspace for subsequent operations: transaction.For(users).Get("k"). The default is
  // the database or keyspace on which the transaction began.
  Transaction& For(const Database& keyspace);

  // Gives subsequent writes their own options. Their values expire `expire_after` after the commit,
  // whose own `expire_after` applies only to the writes before the first call. The commit has the
  // strongest durability and the largest applied index of its options and those of the writes.
  Transaction& SetWriteOptions(const WriteOptions& options);

  // Like the Database reads, but these also see the transaction's own writes; an iterator sees
  // those made before its creation. A scan conflicts only with writes to the range it has visited.
  // A value that expires before the commit counts as changed.
  Result<std::optional<std::string>> Get(std::string_view key);
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys);
  Result<bool> Contains(std::string_view key);
  Result<std::uint64_t> Count(const ScanOptions& range = {});
  Iterator NewIterator(const ScanOptions& options = {});
  ScanRange Scan(const ScanOptions& options = {});

  // Like the WriteBatch operations. Commit reports any invalid arguments.
  void Put(std::string_view key, std::string_view value);
  void Delete(std::string_view key);
  void DeleteRange(std::string_view lower, std::optional<std::string_view> upper);
  void Merge(std::string_view key, std::string_view operand);
  void Add(std::string_view key, std::int64_t number);
  void Append(std::string_view key, std::string_view bytes);

  // Must be the last call, even if it fails. On kConflict, nothing was written.
  Result<void> Commit(const WriteOptions& options = {});

  // For internal use.
  internal::OpenTransaction& handle() { return *implementation_; }

 private:
  std::unique_ptr<internal::OpenTransaction> implementation_;
};

}  // namespace firn
#pragma GCC visibility pop
