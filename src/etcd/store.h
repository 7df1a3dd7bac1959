// SPDX-License-Identifier: Apache-2.0
//
// Applies etcd writes. Each is a pure function of the command and the existing rows, so all nodes
// reach the same rows and revisions. A command that changes keys creates one revision, shared by
// all those keys; other commands create none.
//
// Store reads only what determines the change. The node serving the client reads the response data
// later, at the sequences given in the result.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/row_reader.h"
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

// The rows that a command reads and writes. Reads see earlier writes.
class RowStore : public RowReader {
 public:
  virtual void Put(std::string_view name, std::string_view value) = 0;
  virtual void Delete(std::string_view name) = 0;
  // Reports that the last write created (+1) or deleted (-1) this key; see KeyCounts.
  virtual void CountKey(std::string_view /*key*/, int /*change*/) {}
  // The sequence of the last write. A read at it sees exactly the writes so far.
  virtual std::uint64_t sequence() const = 0;
  // How many more rows may be written.
  virtual std::uint64_t room() const = 0;
  virtual ByteBudget byte_budget() const { return {}; }
};

// An alarm of any member restricts writes on the whole cluster until it is disarmed.
struct Alarm {
  enum class Type : std::uint8_t { kNoSpace = 1, kCorrupt = 2 };

  std::uint64_t member = 0;
  Type type = Type::kNoSpace;

  const char* name() const { return type == Type::kNoSpace ? "NOSPACE" : "CORRUPT"; }
  friend bool operator==(const Alarm&, const Alarm&) = default;
};

struct StoreState {
  std::uint64_t revision = 1;            // An empty store is at revision 1.
  std::uint64_t sequence = 0;            // The sequence of `revision`.
  std::int64_t compacted = -1;           // Earlier revisions are gone; -1 if never compacted.
  std::uint64_t compacted_sequence = 0;  // The sequence of `compacted`.
  bool auth_enabled = false;             // See auth.h.
  std::uint64_t auth_revision = 1;
  std::vector<Alarm> alarms{};  // Caches the alarm row; see ReadAlarms.

  bool HasAlarm(Alarm::Type type) const {
    return std::ranges::find(alarms, type, &Alarm::type) != alarms.end();
  }
  friend bool operator==(const StoreState&, const StoreState&) = default;
};

// Why a command was refused.
enum class TxnError : std::uint8_t {
  kNone = 0,
  kKeyNotFound = 1,
  kLeaseNotFound = 2,
  kLeaseExists = 3,
  kCompacted = 4,
  kFutureRevision = 5,
  kTooManyKeys = 6,  // Exceeds the row or byte budget.
  kAuthChanged = 7,  // Permissions changed after the command was authorized.
  // ChangeAuth errors.
  kUserExists = 8,
  kUserNotFound = 9,
  kRoleExists = 10,
  kRoleNotFound = 11,
  kRoleNotGranted = 12,
  kPermissionNotGranted = 13,
  kNoRootUser = 14,
  kNoRootRole = 15,
  kInvalidAuthChange = 16,
  kRevisionExists = 17,  // Import only.
  // Alarms.
  kNoSpace = 18,
  kCorrupt = 19,
  kAlarmNotActive = 20,
  kTooManyAlarms = 21,
};

// Returns kFutureRevision or kCompacted if `revision` cannot be read. 0 is the current revision.
TxnError CheckRevision(std::uint64_t revision, const StoreState& state);

struct OperationResult {
  // The sequence just before the operation. Range results and previous values are read at it.
  std::uint64_t sequence = 0;
  std::uint64_t revision = 0;  // Store revision after the operation.
  std::uint64_t deleted = 0;

  friend bool operator==(const OperationResult&, const OperationResult&) = default;
};

struct TxnResult {
  TxnError error = TxnError::kNone;
  std::uint64_t revision = 0;  // Store revision after the command.
  // In execution order: whether each (nested) transaction succeeded, and the result of every other
  // operation that ran.
  std::vector<bool> successes;
  std::vector<OperationResult> operations;

  friend bool operator==(const TxnResult&, const TxnResult&) = default;
};

class Store {
 public:
  Store(RowStore& rows, StoreState& state) : rows_(rows), state_(state) {}

  // Returns an Error only for storage failures.
  Result<TxnResult> Run(const Txn& txn);
  // Refuses with kLeaseExists.
  Result<TxnError> Grant(std::uint64_t lease, std::uint64_t seconds);
  // Reads nothing, because an old lease may be in a cold table, for which all later writes would
  // wait. For a missing lease it leaves a row that has no effect.
  void Renew(std::uint64_t lease);
  // Deletes the lease and its keys in one revision. On kTooManyKeys the lease remains and the
  // caller retries in a later entry; some keys are deleted only if no entry could hold them all.
  // Returns kLeaseNotFound if the lease is missing or was granted or renewed after sequence `as_of`
  // (0: now).
  Result<TxnError> Revoke(std::uint64_t lease, std::uint64_t as_of = 0);
  // Releases the history before `revision`. Refuses with kCompacted or kFutureRevision.
  Result<TxnError> Compact(std::int64_t revision);

 private:
  Result<bool> ApplyCompare(const Compare& compare) const;
  Result<bool> CompareKey(const Compare& compare, std::string_view key, const KeyRow& row) const;
  // The operations of the chosen branches in execution order, with nested transactions flattened.
  using Path = std::vector<const Operation*>;
  Result<void> Choose(const Txn& txn, std::vector<bool>& successes, Path& path) const;
  Result<TxnError> CheckAll(const Path& path) const;
  // What a transaction may still write. The checks below deduct from it.
  struct Budget {
    std::uint64_t rows = 0;
    std::uint64_t bytes = 0;

    // Returns false if `cost` exceeds what remains.
    bool Deduct(const Budget& cost);
  };
  Result<TxnError> CheckPut(const Put& put, Budget& room) const;
  Result<TxnError> CheckDelete(const KeyInterval& keys, Budget& room) const;
  Result<OperationResult> RunOperation(const Operation& operation);
  Result<void> RunPut(const Put& put);
  Result<std::uint64_t> RunDelete(const KeyInterval& keys);
  void DeleteKey(std::string_view key, const KeyRow& row);
  // Rows available for keys, after reserving the history row and the lease row.
  std::uint64_t RoomForKeys() const {
    return rows_.room() - std::min(rows_.room(), std::uint64_t{2});
  }
  void RecordChange(bool is_delete, std::string_view key);
  void Finish();

  struct Changed {
    bool is_delete;
    std::string key;
    std::uint64_t sequence;  // Sequence after the change.
    bool is_undone;          // A later change deleted the key.
  };

  RowStore& rows_;
  StoreState& state_;
  std::vector<Changed> changes_;  // Made by the current command.
};

}  // namespace firn::etcd
