// SPDX-License-Identifier: Apache-2.0
#include "etcd/store.h"

#include <compare>
#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace firn::etcd {
namespace {

// Maximum rows written by one put or delete: the key, the value and two lease attachments.
constexpr std::uint64_t kRowsPerKey = 4;
constexpr std::uint64_t kRowsPerLeasedKey = 3;  // Maximum written when deleting one.

bool Satisfies(std::strong_ordering order, Compare::Relation relation) {
  switch (relation) {
    case Compare::Relation::kEqual: return order == 0;
    case Compare::Relation::kGreater: return order > 0;
    case Compare::Relation::kLess: return order < 0;
    case Compare::Relation::kNotEqual: return order != 0;
  }
  return false;
}

std::uint64_t NumberOf(const KeyRow& row, Compare::Target target) {
  switch (target) {
    case Compare::Target::kVersion: return row.version;
    case Compare::Target::kCreate: return row.create_revision;
    case Compare::Target::kMod: return row.mod_revision;
    case Compare::Target::kLease: return row.lease;
    case Compare::Target::kValue: break;
  }
  return 0;
}

}  // namespace

Result<bool> Store::CompareKey(const Compare& compare, std::string_view key,
                               const KeyRow& row) const {
  if (compare.target != Compare::Target::kValue) {
    const auto number = static_cast<std::int64_t>(NumberOf(row, compare.target));
    return Satisfies(number <=> compare.number, compare.relation);
  }
  if (!row.has_value_row) {
    return Satisfies(row.value <=> compare.value, compare.relation);
  }
  FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> value, rows_.Get(ValueRowName(key)));
  if (!value) {
    return Error{ErrorCode::kCorruption, "etcd row: the value of a key is missing"};
  }
  return Satisfies(std::string_view(value->value) <=> compare.value, compare.relation);
}

// A missing key compares as zeros, but fails every value comparison.
// Every comparison sees the state before the whole command.
Result<bool> Store::ApplyCompare(const Compare& compare) const {
  bool is_any = false;
  bool holds = true;
  FIRN_TRY(rows_.ScanKeys(compare.keys,
                          [&](std::string_view name, std::string_view value) -> Result<bool> {
                            is_any = true;
                            FIRN_TRY_ASSIGN(const KeyRow row, DecodeKeyRow(value));
                            FIRN_TRY_ASSIGN(holds, CompareKey(compare, KeyOfRow(name), row));
                            return holds;
                          }));
  if (is_any) {
    return holds;
  }
  return compare.target != Compare::Target::kValue &&
         Satisfies(std::int64_t{0} <=> compare.number, compare.relation);
}

Result<void> Store::Choose(const Txn& txn, std::vector<bool>& successes, Path& path) const {
  bool success = true;
  for (const Compare& compare : txn.compares) {
    FIRN_TRY_ASSIGN(success, ApplyCompare(compare));
    if (!success) {
      break;
    }
  }
  successes.push_back(success);
  for (const Operation& operation : success ? txn.success : txn.failure) {
    if (const auto* inner = std::get_if<Txn>(&operation.what)) {
      FIRN_TRY(Choose(*inner, successes, path));
    } else {
      path.push_back(&operation);
    }
  }
  return {};
}

bool Store::Budget::Deduct(const Budget& cost) {
  if (cost.rows > rows || cost.bytes > bytes) {
    return false;
  }
  rows -= cost.rows;
  bytes -= cost.bytes;
  return true;
}

Result<TxnError> Store::CheckDelete(const KeyInterval& keys, Budget& room) const {
  if (keys.is_one_key()) {
    const Budget cost{.rows = std::min(room.rows, kRowsPerKey), .bytes = BytesOfDelete(keys.key)};
    return room.Deduct(cost) ? TxnError::kNone : TxnError::kTooManyKeys;
  }
  bool fits = true;
  FIRN_TRY(rows_.ScanKeys(keys, [&](std::string_view name, std::string_view bytes) -> Result<bool> {
    FIRN_TRY_ASSIGN(const KeyRow row, DecodeKeyRow(bytes));
    const std::uint64_t rows = 1 + (row.has_value_row ? 1 : 0) + (row.lease != 0 ? 1 : 0);
    fits = room.Deduct({.rows = rows, .bytes = BytesOfDelete(KeyOfRow(name), rows)});
    return fits;
  }));
  return fits ? TxnError::kNone : TxnError::kTooManyKeys;
}

Result<TxnError> Store::CheckPut(const Put& put, Budget& room) const {
  if (!room.Deduct({.rows = kRowsPerKey, .bytes = BytesOfPut(put.key, put.value)})) {
    return TxnError::kTooManyKeys;
  }
  if (put.keeps_value || put.keeps_lease) {
    FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> row, rows_.Get(KeyRowName(put.key)));
    if (!row) {
      return TxnError::kKeyNotFound;
    }
  }
  if (put.lease != 0) {
    FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> lease, rows_.Get(LeaseRowName(put.lease)));
    if (!lease) {
      return TxnError::kLeaseNotFound;
    }
  }
  return TxnError::kNone;
}

TxnError CheckRevision(std::uint64_t revision, const StoreState& state) {
  if (revision > state.revision) {
    return TxnError::kFutureRevision;
  }
  const bool is_compacted = revision != 0 && static_cast<std::int64_t>(revision) < state.compacted;
  return is_compacted ? TxnError::kCompacted : TxnError::kNone;
}

// Write errors take precedence, so that a request with two errors gets the same one as in etcd.
// One invalid operation rejects the whole command.
Result<TxnError> Store::CheckAll(const Path& path) const {
  Budget room{.rows = RoomForKeys(), .bytes = rows_.byte_budget().per_command};
  TxnError read_error = TxnError::kNone;
  for (const Operation* operation : path) {
    TxnError write_error = TxnError::kNone;
    if (const auto* put = std::get_if<Put>(&operation->what)) {
      FIRN_TRY_ASSIGN(write_error, CheckPut(*put, room));
    } else if (const auto* deletion = std::get_if<Delete>(&operation->what)) {
      FIRN_TRY_ASSIGN(write_error, CheckDelete(deletion->keys, room));
    } else if (read_error == TxnError::kNone) {
      read_error = CheckRevision(std::get<Range>(operation->what).revision, state_);
    }
    if (write_error != TxnError::kNone) {
      return write_error;
    }
  }
  return read_error;
}

void Store::RecordChange(bool is_delete, std::string_view key) {
  changes_.push_back({.is_delete = is_delete,
                      .key = std::string(key),
                      .sequence = rows_.sequence(),
                      .is_undone = false});
}

void Store::DeleteKey(std::string_view key, const KeyRow& row) {
  rows_.Delete(KeyRowName(key));
  rows_.CountKey(key, -1);
  if (row.has_value_row) {
    rows_.Delete(ValueRowName(key));
  }
  if (row.lease != 0) {
    rows_.Delete(LeaseKeyRowName(row.lease, key));
  }
  if (row.mod_revision > state_.revision) {  // Put earlier in this command.
    std::ranges::find(changes_, key, &Changed::key)->is_undone = true;
  }
  RecordChange(true, key);
}

Result<std::uint64_t> Store::RunDelete(const KeyInterval& keys) {
  struct Match {
    std::string key;
    KeyRow row;
  };
  std::vector<Match> matches;
  FIRN_TRY(rows_.ScanKeys(keys, [&](std::string_view name, std::string_view value) -> Result<bool> {
    FIRN_TRY_ASSIGN(KeyRow row, DecodeKeyRow(value));
    row.value = {};
    matches.push_back({.key = std::string(KeyOfRow(name)), .row = row});
    return true;
  }));
  for (const Match& each : matches) {
    DeleteKey(each.key, each.row);
  }
  return matches.size();
}

Result<void> Store::RunPut(const Put& put) {
  FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> before, rows_.Get(KeyRowName(put.key)));
  KeyRow old;
  if (before) {
    FIRN_TRY_ASSIGN(old, DecodeKeyRow(before->value));
  }
  const std::uint64_t revision = state_.revision + 1;
  KeyRow row{.create_revision = before ? old.create_revision : revision,
             .mod_revision = revision,
             .version = old.version + 1,
             .lease = put.keeps_lease ? old.lease : put.lease,
             .has_value_row =
                 put.keeps_value ? old.has_value_row : put.value.size() > kInlineValueBytesMax,
             .value = {}};
  if (!row.has_value_row) {
    row.value = put.keeps_value ? old.value : put.value;
  } else if (!put.keeps_value) {
    rows_.Put(ValueRowName(put.key), put.value);
  }
  if (old.has_value_row && !row.has_value_row) {
    rows_.Delete(ValueRowName(put.key));
  }
  if (old.lease != row.lease) {
    if (old.lease != 0) {
      rows_.Delete(LeaseKeyRowName(old.lease, put.key));
    }
    if (row.lease != 0) {
      rows_.Put(LeaseKeyRowName(row.lease, put.key), {});
    }
  }
  rows_.Put(KeyRowName(put.key), Encode(row));
  if (!before) {
    rows_.CountKey(put.key, +1);
  }
  RecordChange(false, put.key);
  return {};
}

Result<OperationResult> Store::RunOperation(const Operation& operation) {
  OperationResult result{.sequence = rows_.sequence()};
  if (const auto* put = std::get_if<Put>(&operation.what)) {
    FIRN_TRY(RunPut(*put));
  } else if (const auto* deletion = std::get_if<Delete>(&operation.what)) {
    FIRN_TRY_ASSIGN(result.deleted, RunDelete(deletion->keys));
  }
  result.revision = state_.revision + (changes_.empty() ? 0 : 1);
  return result;
}

// Writes the history row last, because its sequence identifies the revision's state.
void Store::Finish() {
  if (changes_.empty()) {
    return;
  }
  ++state_.revision;
  std::vector<Change> changes;
  changes.reserve(changes_.size());
  for (const Changed& change : changes_) {
    changes.push_back({.is_delete = change.is_delete,
                       .key = change.key,
                       .sequence = change.is_undone ? change.sequence : 0});
  }
  rows_.Put(HistoryRowName(state_.revision), Encode(changes));
  state_.sequence = rows_.sequence();
  changes_.clear();
}

Result<TxnResult> Store::Run(const Txn& txn) {
  TxnResult result;
  Path path;
  FIRN_TRY(Choose(txn, result.successes, path));
  FIRN_TRY_ASSIGN(result.error, CheckAll(path));
  if (result.error == TxnError::kNone) {
    for (const Operation* operation : path) {
      FIRN_TRY_ASSIGN(result.operations.emplace_back(), RunOperation(*operation));
    }
    Finish();
  }
  result.revision = state_.revision;
  return result;
}

Result<TxnError> Store::Grant(std::uint64_t lease, std::uint64_t seconds) {
  const std::string name = LeaseRowName(lease);
  FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> present, rows_.Get(name));
  if (present) {
    return TxnError::kLeaseExists;
  }
  rows_.Put(name, EncodeLeaseRow(seconds));
  return TxnError::kNone;
}

void Store::Renew(std::uint64_t lease) { rows_.Put(RenewalRowName(lease), {}); }

Result<TxnError> Store::Revoke(std::uint64_t lease, std::uint64_t as_of) {
  const std::string name = LeaseRowName(lease);
  FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> present, rows_.Get(name));
  if (!present || (as_of != 0 && present->sequence > as_of)) {
    return TxnError::kLeaseNotFound;
  }
  FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> renewal, rows_.Get(RenewalRowName(lease)));
  if (renewal && as_of != 0 && renewal->sequence > as_of) {
    return TxnError::kLeaseNotFound;
  }
  const ByteBudget budget = rows_.byte_budget();
  Budget room{.rows = RoomForKeys(), .bytes = budget.per_command};
  if (renewal && !room.Deduct({.rows = 1, .bytes = 0})) {
    return TxnError::kTooManyKeys;
  }
  std::vector<std::string> keys;
  bool has_more = false;
  FIRN_TRY(rows_.Scan(LeaseKeyRowsOf(lease), [&](std::string_view row, std::string_view) {
    has_more =
        !room.Deduct({.rows = kRowsPerLeasedKey, .bytes = BytesOfDelete(KeyOfLeaseRow(row))});
    if (!has_more) {
      keys.emplace_back(KeyOfLeaseRow(row));
    }
    return Result<bool>(!has_more);
  }));
  if (budget.per_command - room.bytes > budget.left_in_entry) {
    return TxnError::kTooManyKeys;
  }
  for (const std::string& key : keys) {
    FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> row, rows_.Get(KeyRowName(key)));
    if (row) {
      FIRN_TRY_ASSIGN(const KeyRow state, DecodeKeyRow(row->value));
      DeleteKey(key, state);
    }
  }
  if (!has_more) {
    rows_.Delete(name);
    if (renewal) {
      rows_.Delete(RenewalRowName(lease));
    }
  }
  Finish();
  return has_more ? TxnError::kTooManyKeys : TxnError::kNone;
}

Result<TxnError> Store::Compact(std::int64_t revision) {
  if (revision > static_cast<std::int64_t>(state_.revision)) {
    return TxnError::kFutureRevision;
  }
  if (revision <= state_.compacted) {
    return TxnError::kCompacted;
  }
  if (revision > 1) {  // Nothing was written at 1.
    const std::string name = HistoryRowName(static_cast<std::uint64_t>(revision));
    FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> row, rows_.Get(name));
    if (!row) {
      return Error{ErrorCode::kCorruption,
                   "etcd row: a revision that was not compacted is missing"};
    }
    state_.compacted_sequence = row->sequence;
  }
  state_.compacted = revision;
  return TxnError::kNone;
}

}  // namespace firn::etcd
