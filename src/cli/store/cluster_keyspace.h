// SPDX-License-Identifier: Apache-2.0
//
// The operations of a Store on one keyspace of a cluster, through DatabaseService. Every write
// needs cluster level 7, so firn_store.cc comes here only for what KVService cannot do.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cli/store/store.h"
#include "client/client.h"
#include "client/snapshot_reader.h"

namespace firn::cli {

// Returns nullopt for 0, which means never.
std::optional<std::chrono::system_clock::time_point> ExpiryAt(std::uint64_t expires_at_ms);
v1::Span WireSpanOf(const v1::KeyspaceId& keyspace, const KeySpan& keys);

// Reads from the reader's snapshot. If that has none, it opens one for more than a page.
Reply<Done> ScanKeyspace(client::SnapshotReader& reader, const v1::KeyspaceId& keyspace,
                         const StoreScan& scan, const Store::Visitor& visit);

using KeyspaceIds = std::map<std::string, v1::KeyspaceId>;

class ClusterKeyspace {
 public:
  // `client` and `options` must outlive this object.
  ClusterKeyspace(client::Client& client, const client::CallOptions& options, v1::KeyspaceId id)
      : client_(client), options_(options), id_(std::move(id)) {}

  Reply<std::optional<StoredValue>> Get(std::string_view key, Staleness staleness) const;
  Reply<StoredValues> GetEach(std::span<const std::string_view> keys) const;
  // `others` must have the keyspaces that the entries name.
  Reply<WriteOutcome> Write(std::span<const StoreEntry> entries, const KeyspaceIds& others) const;
  Reply<WriteOutcome> WriteIf(const KeyCondition& condition, const StoreEntry& entry) const;
  Reply<Incremented> Increment(std::string_view key, std::int64_t number, Ttl ttl) const;
  // The keyspace need not exist.
  Reply<Done> CheckPut(const StoreEntry& entry) const;
  Reply<WriteOutcome> DeleteRange(const KeySpan& keys) const;
  Reply<std::vector<PutOutcome>> PutEach(std::span<const GuardedPut> puts) const;

 private:
  v1::ReadRequest RequestFor(std::span<const std::string_view> keys) const;
  Reply<WriteOutcome> Commit(const v1::CommitRequest& request) const;
  Reply<WriteOutcome> CommitGuarded(std::span<const GuardedPut> puts,
                                    const v1::ReadPoint& point) const;

  client::Client& client_;
  const client::CallOptions& options_;
  const v1::KeyspaceId id_;
};

}  // namespace firn::cli
