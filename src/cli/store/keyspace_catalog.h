// SPDX-License-Identifier: Apache-2.0
//
// Finds, creates and drops the keyspaces of a cluster. Only a change needs cluster level 7.
#pragma once

#include <string>
#include <vector>

#include "cli/store/store.h"
#include "client/client.h"
#include "client/snapshot_reader.h"

namespace firn::cli {

// If a member predates DatabaseService, its cluster has neither keyspaces nor keys that expire.
template <typename T>
bool LacksDatabaseService(const Reply<T>& reply) {
  return !reply && reply.error().cause == rpc::Cause::kUnknownMethod;
}

template <typename Request>
void SetStaleness(Request& request, Staleness staleness) {
  if (staleness) {
    request.mutable_consistency()->mutable_stale()->set_max_age_ms(*staleness);
  }
}

Reply<v1::ReadPoint> OpenSnapshot(client::SnapshotReader& reader, Staleness staleness = {});
// Returns the keyspaces to which the user has any access. Sets `has_hidden` if there are others.
Reply<std::vector<v1::KeyspaceInfo>> ListAllKeyspaces(client::SnapshotReader& reader,
                                                      bool* has_hidden = nullptr);
KeyspaceOptions KeyspaceOptionsOf(const v1::KeyspaceInfo& keyspace);
v1::KeyspaceRequest CreateRequestFor(const std::string& name, const KeyspaceOptions& wanted);

struct KeyspaceCatalog {
  // Fails with kNoKeyspace if it is missing.
  Reply<v1::KeyspaceInfo> Find(const std::string& name, Staleness staleness = {}) const;
  // Writes nothing if the keyspace exists with these options.
  Reply<v1::KeyspaceInfo> Create(const std::string& name, const KeyspaceOptions& wanted) const;
  Reply<Done> Drop(const std::string& name) const;

  client::Client& client;
  const client::CallOptions& options;
};

}  // namespace firn::cli
