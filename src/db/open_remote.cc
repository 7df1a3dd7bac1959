// SPDX-License-Identifier: Apache-2.0
#include "db/open_remote.h"

#include <chrono>
#include <utility>

#include "base/check.h"
#include "db/database_handle.h"
#include "db/option_table.h"
#include "db/remote/connector.h"
#include "db/remote/unsupported.h"

namespace firn {
namespace {

Result<void> CheckRemoteOptions(const OptionValues& values) {
  const Options& options = values.options;
  if (values.open_archived != nullptr) {
    return remote::Unsupported("a client's archive", "give the members the setting archive");
  }
  if (options.callbacks.merge || !values.merge_operators.empty()) {
    return remote::Unsupported("a merge operator", "use add, append or a transaction");
  }
  if (options.callbacks.filter) {
    return remote::Unsupported("a compaction filter", "use expiry or deletes");
  }
  if (options.error_if_exists) {
    return Error{ErrorCode::kAlreadyExists,
                 "a cluster's database always exists: turn off option error_if_exists"};
  }
  return CheckOptions(options, values.extended);
}

}  // namespace

Result<Database> OpenRemote(const std::string& url, const OptionValues& values) {
  FIRN_TRY(CheckRemoteOptions(values));
  const Options& options = values.options;
  remote::ConnectOptions connect{.is_interrupted = values.is_interrupted,
                                 .call_age = values.call_age};
  if (!options.read_only && options.keep_changes_for.count() > 0) {
    connect.keep_changes_for = options.keep_changes_for;
  }
  FIRN_TRY_ASSIGN(std::shared_ptr<remote::Connection> connection, remote::Connect(url, connect));
  Keyspaces::Reference root;
  if (const std::string name = connection->url_settings().keyspace; !name.empty()) {
    const bool may_create = options.create_if_missing && !options.read_only;
    FIRN_TRY_ASSIGN(root, remote::OpenKeyspaceOn(*connection, name, may_create, {}));
  }
  return DatabaseOf(std::make_shared<remote::RemoteDatabase>(
      remote::RemoteDatabase::Setup{.connection = std::move(connection),
                                    .root = std::move(root),
                                    .is_read_only = options.read_only,
                                    .on_event = options.callbacks.event}));
}

Database DatabaseOf(std::shared_ptr<remote::RemoteDatabase> remote) {
  Keyspaces::Reference root = remote->root();
  return Database(std::make_unique<internal::DatabaseHandle>(
      std::move(remote), std::move(root), internal::DatabaseHandle::OnDestruction::kCloses));
}

}  // namespace firn
