// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/cluster_dump.h"

#include <algorithm>
#include <map>
#include <vector>

#include "base/check.h"
#include "cli/store/cluster_keyspace.h"
#include "cli/store/keyspace_catalog.h"
#include "format/expiry.h"
#include "format/keyspace.h"

namespace firn::cli {
namespace {

constexpr const char* kNarrowTheDump =
    ": dump as a user with the root role, or add --keyspace or --no-keyspaces";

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

// The changes of all keyspaces need read access to all of them, whether or not they are kept.
Reply<bool> MayReadAllKeyspaces(const ClientContext& context, const v1::ReadPoint& point) {
  v1::ChangesRequest request;
  request.set_after_revision(point.revision());
  request.set_all_keyspaces(true);
  request.set_limit(1);
  const auto changes = context.Call(request);
  if (changes || changes.error().kind == client::FailureKind::kScanExpired) {
    return true;
  }
  return changes.error().Has(client::WireCause::kPermissionDenied) ? Reply<bool>(false)
                                                                   : changes.error();
}

// The list omits the keyspaces to which the user has no access. A cluster has never had one if it
// has no time yet, or if their mark is still an ordinary key. --strict stops only where keyspaces
// are known to be in use, so that the scripts of other clusters keep working.
Reply<Done> WarnOfHiddenKeyspaces(const ClusterDump& dump, const v1::ReadPoint& point,
                                  bool has_listed_any) {
  FIRN_TRY_ASSIGN(const bool is_complete,
                  point.time_ms() == 0 ? true : MayReadAllKeyspaces(dump.context, point));
  if (is_complete) {
    return Done{};
  }
  const std::string doubt =
      std::string("the dump leaves out any keyspace that this user may not read") + kNarrowTheDump;
  const auto mark = dump.store.Get(kKeyspaceMark, {});
  if (has_listed_any || (!mark && mark.error().kind == client::FailureKind::kInvalid)) {
    if (!dump.strict.WarnOrStop(doubt, dump.context.streams.err)) {
      return InvalidRequest(doubt);
    }
  } else if (!mark) {
    dump.context.Warn(doubt);
  }
  return Done{};
}

Outcome DumpSnapshot(const ClusterDump& dump, client::SnapshotReader& snapshot,
                     const v1::ReadPoint& point, transfer::RecordSink& sink) {
  std::vector<v1::KeyspaceId> ids(1);  // The default keyspace comes first.
  if (!dump.keyspace) {
    FIRN_TRY_ASSIGN(const std::vector<v1::KeyspaceInfo> keyspaces, ListAllKeyspaces(snapshot));
    FIRN_TRY(WarnOfHiddenKeyspaces(dump, point, !keyspaces.empty()));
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
      return point ? DumpSnapshot(dump, snapshot, *point, sink) : point.error();
    }
  }
  return DumpSelectedKeys(dump, sink);
}

}  // namespace firn::cli
