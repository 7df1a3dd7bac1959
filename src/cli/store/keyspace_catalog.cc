// SPDX-License-Identifier: Apache-2.0
#include "cli/store/keyspace_catalog.h"

#include <algorithm>
#include <array>
#include <chrono>

#include "base/check.h"
#include "cli/common/notation.h"

namespace firn::cli {
namespace {

// In the order of Compression.
constexpr std::array kWireCompressions = {
    v1::KeyspaceOptions::COMPRESSION_NONE, v1::KeyspaceOptions::COMPRESSION_LZ4,
    v1::KeyspaceOptions::COMPRESSION_ZSTD, v1::KeyspaceOptions::COMPRESSION_DENSE};

client::Failure NoSuchKeyspace(const std::string& name) {
  return {client::FailureKind::kNoKeyspace, "no such keyspace: " + Write(Notation::kEscaped, name)};
}

Reply<v1::KeyspaceInfo> SendOpen(const KeyspaceCatalog& catalog,
                                 const v1::KeyspaceRequest& request) {
  const Reply<v1::KeyspaceResponse> opened = catalog.client.Call(request, catalog.options);
  if (!opened && opened.error().kind != client::FailureKind::kNoKeyspace) {
    return opened.error();
  }
  if (!opened || opened->keyspaces().empty()) {
    return NoSuchKeyspace(request.open().name());
  }
  return opened->keyspaces(0);
}

}  // namespace

Reply<v1::ReadPoint> OpenSnapshot(client::SnapshotReader& reader, Staleness staleness) {
  v1::ReadRequest request;
  request.set_open_snapshot(v1::ReadRequest::OPEN_SNAPSHOT_ALWAYS);
  SetStaleness(request, staleness);
  FIRN_TRY_ASSIGN(const v1::ReadResponse response, reader.Read(request));
  return response.point();
}

Reply<std::vector<v1::KeyspaceInfo>> ListAllKeyspaces(client::SnapshotReader& reader,
                                                      bool* has_hidden) {
  std::vector<v1::KeyspaceInfo> all;
  for (bool has_more = true; has_more;) {
    FIRN_TRY_ASSIGN(const v1::KeyspaceResponse page,
                    reader.ListKeyspaces(all.empty() ? "" : all.back().id().name()));
    all.insert(all.end(), page.keyspaces().begin(), page.keyspaces().end());
    has_more = page.has_more();
    if (has_hidden != nullptr && page.has_hidden()) {
      *has_hidden = true;
    }
  }
  return all;
}

KeyspaceOptions KeyspaceOptionsOf(const v1::KeyspaceInfo& keyspace) {
  KeyspaceOptions options;
  options.expire_after = std::chrono::milliseconds(keyspace.options().expire_after_ms());
  const auto* found = std::ranges::find(kWireCompressions, keyspace.options().compression());
  if (found != kWireCompressions.end()) {
    options.compression = static_cast<Compression>(found - kWireCompressions.begin());
  }
  return options;
}

// Opening a keyspace needs a leader, but listing those of a stale snapshot does not.
Reply<v1::KeyspaceInfo> KeyspaceCatalog::Find(const std::string& name, Staleness staleness) const {
  if (name.empty()) {
    return NoSuchKeyspace(name);
  }
  if (staleness) {
    client::SnapshotReader reader(client, options);
    FIRN_TRY(OpenSnapshot(reader, staleness));
    FIRN_TRY_ASSIGN(const std::vector<v1::KeyspaceInfo> all, ListAllKeyspaces(reader));
    for (const v1::KeyspaceInfo& keyspace : all) {
      if (keyspace.id().name() == name) {
        return keyspace;
      }
    }
  }
  v1::KeyspaceRequest request;
  request.mutable_open()->set_name(name);
  return SendOpen(*this, request);
}

v1::KeyspaceRequest CreateRequestFor(const std::string& name, const KeyspaceOptions& wanted) {
  v1::KeyspaceRequest request;
  v1::KeyspaceRequest::Open& open = *request.mutable_open();
  open.set_name(name);
  open.set_create_if_missing(true);
  if (wanted.expire_after) {
    open.mutable_options()->set_expire_after_ms(
        static_cast<std::uint64_t>(wanted.expire_after->count()));
  }
  if (wanted.compression) {
    open.mutable_options()->set_compression(
        kWireCompressions.at(static_cast<std::size_t>(*wanted.compression)));
  }
  return request;
}

Reply<v1::KeyspaceInfo> KeyspaceCatalog::Create(const std::string& name,
                                                const KeyspaceOptions& wanted) const {
  return SendOpen(*this, CreateRequestFor(name, wanted));
}

Reply<Done> KeyspaceCatalog::Drop(const std::string& name) const {
  FIRN_TRY_ASSIGN(const v1::KeyspaceInfo keyspace, Find(name));
  v1::KeyspaceRequest request;
  *request.mutable_drop() = keyspace.id();
  FIRN_TRY(client.Call(request, options));
  return Done{};
}

}  // namespace firn::cli
