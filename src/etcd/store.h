// SPDX-License-Identifier: Apache-2.0
//
// Carries out what changes a store through etcd's API: a pure function of the rows before and of
// the command, so that all nodes come to the same rows and revisions. A command that changes any
// key makes one new revision, which all keys that it changes have; others make none.
//
// Nothing is read here but what decides the change. What the answer shows is read later, by the
// node that has the client, at the moments that the result names.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/rows.h"
#include "etcd/txn.h"
#include "firn/result.h"

namespace firn::etcd {

// How many bytes of rows may be written. A log entry must fit into one write of the engine.
struct ByteBudget {
  std::uint64_t per_command = std::numeric_limits<std::uint64_t>::max();
  std::uint64_t left_in_entry = std::numeric_limits<std::uint64_t>::max();
};

// Upper bounds of the bytes written for one key, including its share of the history row. They
// decide what is refused, so they are part of the log's format.
constexpr std::uint64_t BytesOfDelete(std::string_view key, std::uint64_t rows = 3) {
  return (rows + 1) * (key.size() + 12);
}
constexpr std::uint64_t BytesOfPut(std::string_view key, std::string_view value) {
  return BytesOfDelete(key, 5) + std::max(value.size(), kInlineValueBytesMax) + 64;
}

// The rows as the command finds them, and what it makes of them. Reads see what was written before.
class RowStore : public RowReader {
 public:
  virtual void Put(std::string_view name, std::string_view value) = 0;
  virtual void Delete(std::string_view name) = 0;
  // Of the last write: a read at it sees all up to now and nothing after it.
  virtual std::uint64_t sequence() const = 0;
  // How many more rows may be written.
  virtual std::uint64_t room() const = 0;
  virtual ByteBudget byte_budget() const { return {}; }
};

struct StoreState {
  std::uint64_t revision = 1;            // Of an empty store.
  std::uint64_t sequence = 0;            // Of that revision.
  std::int64_t compacted = -1;           // States before this revision are gone; -1: none is.
  std::uint64_t compacted_sequence = 0;  // Of that revision.
  bool auth_enabled = false;             // Users and roles (auth.h) count.
  std::uint64_t auth_revision = 1;       // Of them.

  friend bool operator==(const StoreState&, const StoreState&) = default;
};

// Why nothing was done.
enum class TxnError : std::uint8_t {
  kNone = 0,
  kKeyNotFound = 1,
  kLeaseNotFound = 2,
  kLeaseExists = 3,
  kCompacted = 4,
  kFutureRevision = 5,
  kTooManyKeys = 6,  // To be deleted at once.
  kAuthChanged = 7,  // What is permitted has changed since it was looked up.
  // Of changes of users and roles.
  kUserExists = 8,
  kUserNotFound = 9,
  kRoleExists = 10,
  kRoleNotFound = 11,
  kRoleNotGranted = 12,
  kPermissionNotGranted = 13,
  kNoRootUser = 14,
  kNoRootRole = 15,
  kInvalidAuthChange = 16,
  kRevisionExists = 17,  // Of an import.
};

struct OperationResult {
  // The state in which the operation found the keys. For a range it is the answer's, for the others
  // it has the keys before.
  std::uint64_t sequence = 0;
  std::uint64_t revision = 0;  // Of the store, after the operation.
  std::uint64_t deleted = 0;

  friend bool operator==(const OperationResult&, const OperationResult&) = default;
};

struct TxnResult {
  TxnError refusal = TxnError::kNone;
  std::uint64_t revision = 0;  // Of the store, after all.
  // As one meets them from the first operation to the last: whether each transaction succeeded, and
  // what came of each other operation that was carried out.
  std::vector<bool> successes;
  std::vector<OperationResult> operations;

  friend bool operator==(const TxnResult&, const TxnResult&) = default;
};

class Store {
 public:
  Store(RowStore& rows, StoreState& state) : rows_(rows), state_(state) {}

  // Errors are the disk's.
  Result<TxnResult> Run(const Txn& txn);
  // kLeaseExists.
  Result<TxnError> Grant(std::uint64_t lease, std::uint64_t seconds);
  // Deletes the lease and all its keys in one revision. kLeaseNotFound. kTooManyKeys: the lease
  // remains, and the caller retries in a later entry. Some keys are gone then only if the lease is
  // too large for any entry. A lease granted after the moment `as_of` is not found; 0 means now.
  Result<TxnError> Revoke(std::uint64_t lease, std::uint64_t as_of = 0);
  // States before `revision` may go. kCompacted, kFutureRevision.
  Result<TxnError> Compact(std::int64_t revision);

 private:
  Result<bool> Holds(const Compare& compare) const;
  Result<bool> HoldsFor(const Compare& compare, std::string_view key, const KeyRow& row) const;
  Result<void> Choose(const Txn& txn, std::vector<bool>& successes) const;
  // Visits the chosen operations that are no transactions, in order, until one is refused.
  using CheckOperation = std::function<Result<TxnError>(const Operation&)>;
  static Result<TxnError> Check(const Txn& txn, const std::vector<bool>& successes,
                                std::size_t& next, const CheckOperation& check);
  Result<TxnError> CheckAll(const Txn& txn, const std::vector<bool>& successes) const;
  // What a transaction may still write. The checks below deduct from it.
  struct Room {
    std::uint64_t rows = 0;
    std::uint64_t bytes = 0;

    // False if that much is not left.
    bool Deduct(const Room& cost);
  };
  Result<TxnError> CheckPut(const Put& put, Room& room) const;
  Result<TxnError> CheckDelete(const KeyInterval& keys, Room& room) const;
  TxnError CheckRange(const Range& range) const;
  Result<void> RunChosen(const Txn& txn, std::size_t& next, TxnResult& result);
  Result<void> RunPut(const Put& put);
  Result<std::uint64_t> RunDelete(const KeyInterval& keys);
  void DeleteKey(std::string_view key, const KeyRow& row);
  // Rows that the command may write beside its own: that of the revision, or of a lease.
  std::uint64_t RoomForKeys() const {
    return rows_.room() - std::min(rows_.room(), std::uint64_t{2});
  }
  // Of the store if the command ended now.
  std::uint64_t RevisionNow() const { return state_.revision + (changes_.empty() ? 0 : 1); }
  void Note(bool is_delete, std::string_view key);
  void Finish();

  struct Changed {
    bool is_delete;
    std::string key;
    std::uint64_t sequence;  // After it.
    bool is_undone;          // By a later one.
  };

  RowStore& rows_;
  StoreState& state_;
  std::vector<Changed> changes_;  // Of the command that runs.
};

}  // namespace firn::etcd
