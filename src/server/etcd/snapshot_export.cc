// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/snapshot_export.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "etcd/auth.h"
#include "etcd/auth.pb.h"
#include "etcd/lease.pb.h"
#include "etcd/rows.h"
#include "firn/result.h"
#include "replica/replica.h"
#include "server/etcd/proto_conversion.h"

namespace firn::server {
namespace {

using etcd::BigEndian;

// Encodes a key for the "key" bucket.
std::string RevisionKey(std::uint64_t revision, std::uint64_t change) {
  return BigEndian(revision) + "_" + BigEndian(change);
}

Result<void> ExportAuth(const etcd::AuthState& auth, const etcd::StoreState& state,
                        etcd::BoltWriter& writer) {
  FIRN_TRY(writer.BeginBucket("auth"));
  FIRN_TRY(writer.Add("authEnabled", std::string(1, state.auth_enabled ? '\1' : '\0')));
  FIRN_TRY(writer.Add("authRevision", BigEndian(state.auth_revision)));
  FIRN_TRY(writer.BeginBucket("authRoles"));
  for (const auto& [name, role] : auth.roles) {
    authpb::Role proto;
    proto.set_name(name);
    for (const etcd::Permission& permission : role.permissions) {
      FillPermission(permission, *proto.add_keypermission());
    }
    FIRN_TRY(writer.Add(name, proto.SerializeAsString()));
  }
  FIRN_TRY(writer.BeginBucket("authUsers"));
  for (const auto& [name, user] : auth.users) {
    authpb::User proto;
    proto.set_name(name);
    proto.set_password(user.password_hash);
    proto.mutable_roles()->Assign(user.roles.begin(), user.roles.end());
    proto.mutable_options()->set_no_password(user.password_hash.empty());
    FIRN_TRY(writer.Add(name, proto.SerializeAsString()));
  }
  return {};
}

Result<std::string> KeyAt(const etcd::RowReader& rows, std::string_view key) {
  mvccpb::KeyValue proto;
  FIRN_TRY(etcd::ReadRange(rows, {.key = key}, {},
                           [&proto](const etcd::KeyValue& kv) { FillKey(kv, proto); }));
  return proto.SerializeAsString();
}

// Exports the keys at one sequence in revision order, as etcd stores them.
Result<void> ExportKeys(const HistoricalReader& rows, etcd::BoltWriter& writer) {
  std::vector<std::pair<std::uint64_t, std::string>> keys;
  FIRN_TRY(etcd::ReadRange(
      rows, etcd::kAllKeys, {.keys_only = true},
      [&keys](const etcd::KeyValue& kv) { keys.emplace_back(kv.row.mod_revision, kv.key); }));
  std::ranges::sort(keys);
  std::uint64_t revision = 0;
  std::uint64_t change = 0;
  for (const auto& [modified, key] : keys) {
    change = modified == revision ? change + 1 : 0;
    revision = modified;
    FIRN_TRY_ASSIGN(const std::string proto, KeyAt(rows, key));
    FIRN_TRY(writer.Add(RevisionKey(revision, change), proto));
  }
  return {};
}

// Exports the changes listed in one history row.
Result<void> ExportRevision(const EtcdNow& now, std::uint64_t revision, const etcd::RowCursor& row,
                            etcd::BoltWriter& writer) {
  FIRN_TRY_ASSIGN(const std::vector<etcd::Change> changes, etcd::DecodeChanges(row.value()));
  std::uint64_t number = 0;
  for (const etcd::Change& change : changes) {
    const std::string name = RevisionKey(revision, number++);
    if (change.is_delete) {
      mvccpb::KeyValue proto;
      proto.set_key(change.key.data(), change.key.size());
      FIRN_TRY(writer.Add(name + "t", proto.SerializeAsString()));
      continue;
    }
    const auto rows = RowsAt(now.engine, change.sequence != 0 ? change.sequence : row.sequence());
    if (rows == nullptr) {
      return Error{ErrorCode::kCorruption, "etcd row: a pinned revision is missing"};
    }
    FIRN_TRY_ASSIGN(const std::string proto, KeyAt(*rows, change.key));
    FIRN_TRY(writer.Add(name, proto));
  }
  return {};
}

// The revision that is exported in full. Later ones are exported as changes.
std::uint64_t FirstRevision(const etcd::StoreState& state) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(1, state.compacted));
}

Result<void> ExportHistory(const PinnedStore& store, etcd::BoltWriter& writer) {
  if (store.first == nullptr) {
    return {};
  }
  FIRN_TRY(ExportKeys(*store.first, writer));
  etcd::RowCursor& row = *store.changes;
  for (std::uint64_t revision = FirstRevision(store.now.state) + 1;
       revision <= store.now.state.revision; ++revision, row.Next()) {
    if (!row.valid() || row.name() != etcd::HistoryRowName(revision)) {
      FIRN_TRY(row.status());
      return Error{ErrorCode::kCorruption,
                   "etcd row: revision " + std::to_string(revision) + " is missing"};
    }
    FIRN_TRY(ExportRevision(store.now, revision, row, writer));
  }
  return {};
}

Result<void> ExportLeases(const HistoricalReader& rows, etcd::BoltWriter& writer) {
  FIRN_TRY(writer.BeginBucket("lease"));
  return rows.Scan(
      etcd::LeaseRows(), [&writer](std::string_view name, std::string_view value) -> Result<bool> {
        FIRN_TRY_ASSIGN(const std::uint64_t seconds, etcd::DecodeLeaseRow(value));
        leasepb::Lease proto;
        proto.set_id(static_cast<std::int64_t>(etcd::LeaseOfRow(name)));
        proto.set_ttl(static_cast<std::int64_t>(seconds));
        FIRN_TRY(writer.Add(BigEndian(etcd::LeaseOfRow(name)), proto.SerializeAsString()));
        return true;
      });
}

}  // namespace

Result<PinnedStore> PinStore(const Replica& replica) {
  constexpr int kTriesMax = 100;
  for (int tries = 0; tries < kTriesMax; ++tries) {
    PinnedStore store{.now = replica.etcd()};
    const etcd::StoreState& state = store.now.state;
    if (state.revision == 1) {
      return store;
    }
    store.first = RowsAt(store.now.engine, state.compacted_sequence);
    const std::unique_ptr<HistoricalReader> last = RowsAt(store.now.engine, state.sequence);
    if (store.first == nullptr || last == nullptr) {
      continue;
    }
    // The cursor pins its rows, but a compaction may have dropped them before it was opened.
    store.changes = last->Open({.from = etcd::HistoryRowName(FirstRevision(state) + 1),
                                .to = etcd::HistoryRowName(state.revision + 1)});
    if (replica.etcd().state.compacted == state.compacted) {
      return store;
    }
  }
  return Error{ErrorCode::kBusy,
               "concurrent compactions kept the snapshot from starting; try again"};
}

Result<std::string> ExportSnapshot(const PinnedStore& store, etcd::BoltWriter::Append append) {
  const EtcdNow& now = store.now;
  const HistoricalReader rows(now.engine, now.engine->TakeSnapshot());
  etcd::BoltWriter writer(std::move(append));
  FIRN_TRY_ASSIGN(const etcd::AuthState auth, etcd::ReadAuth(rows));
  FIRN_TRY(ExportAuth(auth, now.state, writer));
  FIRN_TRY(writer.BeginBucket("key"));
  FIRN_TRY(ExportHistory(store, writer));
  FIRN_TRY(ExportLeases(rows, writer));
  FIRN_TRY(writer.BeginBucket("meta"));
  if (now.state.compacted > 0) {
    const std::string compacted = RevisionKey(static_cast<std::uint64_t>(now.state.compacted), 0);
    FIRN_TRY(writer.Add("finishedCompactRev", compacted));
    FIRN_TRY(writer.Add("scheduledCompactRev", compacted));
  }
  return writer.Finish();
}

}  // namespace firn::server
