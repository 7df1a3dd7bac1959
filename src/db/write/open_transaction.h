// SPDX-License-Identifier: Apache-2.0
//
// What a firn::Transaction refers to, in a directory or on a cluster.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "db/read/read_mode.h"
#include "db/write/key_set.h"
#include "db/write/keyspaces.h"
#include "firn/transaction.h"
#include "firn/write_batch.h"

namespace firn {

// The stored keys that one attempt of Database::Transact has used.
struct TransactionKeys {
  Footprint used;      // Includes only the visited part of a scan.
  KeySet scan_bounds;  // The next attempt may visit any of these.
};

class internal::OpenTransaction {
 public:
  explicit OpenTransaction(const void* database_identity) : database(database_identity) {}
  virtual ~OpenTransaction() = default;

  // Later calls use this keyspace. Null is the database itself.
  virtual void Select(const Keyspaces::Reference& keyspace) = 0;
  virtual void SetWriteOptions(const WriteOptions& options) = 0;
  virtual Result<std::optional<std::string>> Get(std::string_view key, ReadMode mode) = 0;
  virtual Result<std::vector<std::optional<std::string>>> MultiGet(
      std::span<const std::string_view> keys) = 0;
  virtual Iterator NewIterator(const ScanOptions& options) = 0;
  virtual void Write(const WriteBatch& batch) = 0;
  virtual Result<void> Commit(const WriteOptions& options) = 0;
  // Call after a commit that conflicted.
  virtual TransactionKeys UsedKeys() const = 0;

  void NoteResult(const Result<void>& result) {
    if (failure) {
      failure = result;
    }
  }

  const void* const database;
  Result<void> failure;  // The first error. Reads and the commit return it.
  bool has_ended = false;
  bool records_scan_bounds = false;  // Only an attempt that may lead to a hold pays for them.
};

}  // namespace firn
