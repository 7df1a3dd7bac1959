// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/cluster_dump.h"

#include <algorithm>
#include <map>
#include <vector>

#include "base/check.h"
#include "cli/store/cluster_keyspace.h"
#include "cli/store/keyspace_catalog.h"
#include "format/expiry.h"

namespace firn::cli {
namespace {

constexpr const char* kHiddenKeyspaces =
    "the cluster has keyspaces that this user may not read: dump as a user with the root role, or "
    "add --keyspace or --no-keyspaces";

transfer::Record DumpRecordOf(std::string_view keyspace, const StoreEntry& entry) {
  return {.keyspace = keyspace,
          .key = entry.key,
          .value = entry.value,
          .expires_at_ms = entry.expires ? UnixTimeOf(*entry.expires).count() : 0};
}

// A key whose lease has ended since the snapshot is gone, so it is left out.
Outcome DumpSelectedKeys(const ClusterDump& dump, transfer::RecordSink& sink) {
  std::map<std::int64_t, std::optional<std::chrono::seconds>> ttls;
  const auto add = [&](const StoreEntry& entry) -> Outcome {
    transfer::Record record = DumpRecordOf("", entry);
    if (entry.lease != 0 && !dump.drops_leases) {
      if (!ttls.contains(entry.lease)) {
        FIRN_TRY_ASSIGN(ttls[entry.lease], dump.store.LeaseTtl(entry.lease));
      }
      if (!ttls[entry.lease]) {
        return kOk;
      }
      record.lease = entry.lease;
      record.lease_ttl = std::max<std::int64_t>(1, ttls[entry.lease]->count());
    }
    FIRN_TRY(sink.Add(record));
    return kOk;
  };
  Outcome outcome = kOk;
  FIRN_TRY(dump.store.Scan({.keys = dump.keys}, [&](const StoreEntry& entry) {
    outcome = add(entry);
    return std::holds_alternative<int>(outcome);
  }));
  return outcome;
}

Outcome DumpSnapshot(const ClusterDump& dump, client::SnapshotReader& snapshot,
                     transfer::RecordSink& sink) {
  std::vector<v1::KeyspaceId> ids(1);  // The default keyspace comes first.
  if (!dump.keyspace) {
    bool has_hidden = false;
    FIRN_TRY_ASSIGN(const std::vector<v1::KeyspaceInfo> keyspaces,
                    ListAllKeyspaces(snapshot, &has_hidden));
    if (has_hidden) {
      return InvalidRequest(kHiddenKeyspaces);
    }
    for (const v1::KeyspaceInfo& keyspace : keyspaces) {
      FIRN_TRY(sink.AddKeyspace(keyspace.id().name(), KeyspaceOptionsOf(keyspace)));
      ids.push_back(keyspace.id());
    }
  }
  for (const v1::KeyspaceId& id : ids) {
    Result<void> added;
    FIRN_TRY(ScanKeyspace(snapshot, id, {.keys = dump.keys}, [&](const StoreEntry& entry) {
      added = sink.Add(DumpRecordOf(id.name(), entry));
      return added.has_value();
    }));
    FIRN_TRY(added);
  }
  return kOk;
}

}  // namespace

Outcome DumpCluster(const ClusterDump& dump, transfer::RecordSink& sink) {
  if (dump.store.kind() == StoreKind::kFirn && dump.keyspace.value_or("").empty()) {
    client::SnapshotReader snapshot(*dump.context.client, dump.context.options);
    if (const Reply<v1::ReadPoint> point = OpenSnapshot(snapshot); !LacksDatabaseService(point)) {
      return point ? DumpSnapshot(dump, snapshot, sink) : point.error();
    }
  }
  return DumpSelectedKeys(dump, sink);
}

}  // namespace firn::cli
