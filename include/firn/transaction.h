// SPDX-License-Identifier: Apache-2.0
//
// Reads and writes that happen together or not at all. A transaction sees the database as it was
// when it began, and its own writes; its commit succeeds if nobody has changed since what it has
// read, keys that were absent and ranges included. So transactions that succeed might as well have
// run one after the other. Nothing is locked: who conflicts is told so with kConflict, and begins
// again, which Database::Transact does by itself.
//
//   database.Transact([&](firn::Transaction& transaction) -> firn::Result<void> {
//     const auto seats = transaction.Get("seats");  // …
//     transaction.Put("seats", "41");
//     return {};
//   });
//
// Not thread-safe; any number may run at once. Keep it short: it holds a snapshot.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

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
  ~Transaction();  // What was not committed has never been.

  // What follows is for this keyspace: transaction.For(users).Get("k"). Before the first call it is
  // for whatever the transaction was begun on.
  Transaction& For(const Database& keyspace);

  // As those of Database, with the transaction's own writes. An iterator shows those that were
  // there when it was made. A scan conflicts only with writes to the part that it has passed. A
  // value that expires before the commit counts as changed.
  Result<std::optional<std::string>> Get(std::string_view key);
  Iterator NewIterator(const ScanOptions& options = {});
  ScanRange Scan(const ScanOptions& options = {});

  // As those of WriteBatch: what is wrong with one shows at the commit.
  void Put(std::string_view key, std::string_view value);
  void Delete(std::string_view key);
  void DeleteRange(std::string_view lower, std::optional<std::string_view> upper);
  void Merge(std::string_view key, std::string_view operand);
  void Add(std::string_view key, std::int64_t number);
  void Append(std::string_view key, std::string_view bytes);

  // kConflict: nothing was written. The last call, whatever it returns.
  Result<void> Commit(const WriteOptions& options = {});

 private:
  std::unique_ptr<internal::OpenTransaction> implementation_;
};

}  // namespace firn
#pragma GCC visibility pop
