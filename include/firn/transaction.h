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

// A serializable transaction, which Database::Begin or Database::Transact creates. It reads one
// state of the database plus its own writes, and commits only if nothing that it read has changed.
// Not thread-safe.
//
// On a cluster, a key that another writer has added and deleted again causes no conflict. If you
// must notice that, have writers also update a key that the transaction reads. A cluster also
// limits how many keys a transaction that writes may read (docs/reference/limits.md).
// Database::Transact describes two cases in which a transaction on a cluster keeps conflicting.
class Transaction {
 public:
  // For internal use. Call Database::Begin instead.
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

  // Returns the value of `key`, or nullopt if the key is missing. Like all reads of a transaction,
  // it sees the transaction's own writes. A value that expires before the commit counts as changed.
  Result<std::optional<std::string>> Get(std::string_view key);
  // Returns the values of `keys`, in the same order. On a cluster, the keys share a round trip.
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys);
  // Returns whether `key` has a value, without reading a large value.
  Result<bool> Contains(std::string_view key);
  // Counts the keys in `range`, without reading their values.
  Result<std::uint64_t> Count(const ScanOptions& range = {});
  // Creates an iterator, which sees the transaction's writes from before its creation. A scan
  // conflicts only with writes to the range that it has visited.
  Iterator NewIterator(const ScanOptions& options = {});
  // Scans a range in a range-based for loop, with the same rules as NewIterator.
  ScanRange Scan(const ScanOptions& options = {});

  // Sets the value of `key` at the commit. Commit reports the invalid arguments of all writes.
  void Put(std::string_view key, std::string_view value);
  // Deletes `key` at the commit.
  void Delete(std::string_view key);
  // Deletes all keys in [lower, upper) at the commit. Without `upper`, the range is unbounded
  // above.
  void DeleteRange(std::string_view lower, std::optional<std::string_view> upper);
  // Writes an operand for the keyspace's merge operator, without reading the value.
  void Merge(std::string_view key, std::string_view operand);
  // Adds to a number like Database::Add. The commit checks the value, so it causes no conflict.
  void Add(std::string_view key, std::int64_t number);
  // Adds bytes to the end of a value. It reads nothing, so it causes no conflict.
  void Append(std::string_view key, std::string_view bytes);

  // Applies the writes atomically. Commit must be the last call, even if it fails. On kConflict,
  // nothing was written. On kUnknownOutcome, a cluster may still apply the writes: see
  // Database::Settle.
  Result<void> Commit(const WriteOptions& options = {});

  // For internal use.
  internal::OpenTransaction& handle() { return *implementation_; }

 private:
  std::unique_ptr<internal::OpenTransaction> implementation_;
};

}  // namespace firn
#pragma GCC visibility pop
