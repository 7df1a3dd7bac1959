// SPDX-License-Identifier: Apache-2.0
#include "db/remote/remote_database.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "db/remote/hold.h"
#include "db/remote/mutations.h"

namespace firn::remote {

Result<void> RemoteDatabase::CheckOpen() const {
  return is_closed_ ? Error{ErrorCode::kClosed, "the database is closed"} : Result<void>();
}

Result<void> RemoteDatabase::CheckWritable() const {
  FIRN_TRY(CheckOpen());
  return setup_.is_read_only ? Error{ErrorCode::kReadOnly, "the database was opened read-only"}
                             : Result<void>();
}

void RemoteDatabase::Close() {
  if (!is_closed_.exchange(true)) {
    connection().Close();
  }
}

void RemoteDatabase::Report(const Event& event) const {
  if (setup_.on_event) {
    setup_.on_event(event);
  }
}

// A read-only database opens the keyspace as it is.
Result<Keyspaces::Reference> RemoteDatabase::OpenKeyspace(std::string_view name,
                                                          const KeyspaceOptions& options) const {
  FIRN_TRY(CheckOpen());
  const bool may_write = !setup_.is_read_only;
  FIRN_TRY_ASSIGN(
      const KeyspaceInfo info,
      connection().OpenKeyspace(name, may_write, may_write ? options : KeyspaceOptions{}));
  auto keyspace = std::make_shared<internal::Keyspace>(std::string(name), info.number);
  keyspace->expire_after_ms =
      static_cast<std::int64_t>(std::min<std::uint64_t>(info.expire_after_ms, INT64_MAX));
  return keyspace;
}

Result<bool> RemoteDatabase::HasKeyspace(const KeyspaceId& keyspace) const {
  if (keyspace.number == 0) {
    return true;
  }
  const Result<KeyspaceInfo> info =
      connection().OpenKeyspace(keyspace.name, /*may_create=*/false, {});
  if (!info && info.error().code != ErrorCode::kNotFound) {
    return info.error();
  }
  return info && info->number == keyspace.number;
}

Result<void> RemoteDatabase::DropKeyspace(std::string_view name) const {
  FIRN_TRY(CheckWritable());
  FIRN_TRY_ASSIGN(const KeyspaceInfo info,
                  connection().OpenKeyspace(name, /*may_create=*/false, {}));
  return connection().DropKeyspace({name, info.number});
}

Result<void> RemoteDatabase::Write(std::vector<Mutation> mutations,
                                   const WriteOptions& options) const {
  FIRN_TRY(ApplyWriteOptions(options, mutations));
  return Commit({.mutations = std::move(mutations)});
}

Result<void> RemoteDatabase::Commit(const CommitRequest& request) const {
  FIRN_TRY(CheckWritable());
  Hold::MakeWayFor(request);
  FIRN_TRY_ASSIGN(const std::uint64_t revision, connection().Commit(request));
  if (!request.mutations.empty()) {
    // Concurrent commits return in any order.
    std::uint64_t known = written_revision_;
    while (known < revision && !written_revision_.compare_exchange_weak(known, revision)) {
    }
  }
  return {};
}

}  // namespace firn::remote
