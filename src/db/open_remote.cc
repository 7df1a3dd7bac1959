// SPDX-License-Identifier: Apache-2.0
#include "db/open_remote.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "db/database_handle.h"
#include "db/engine_mirror_store.h"
#include "db/option_table.h"
#include "db/remote/connector.h"
#include "db/remote/unsupported.h"
#include "env/thread_scheduler.h"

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

Result<remote::MirrorSetup> MirrorSetupOf(const remote::MirrorSettings& settings,
                                          Keyspaces::Reference keyspace, const Options& options) {
  ScanOptions keys;
  keys.prefix = settings.prefix;
  FIRN_TRY_ASSIGN(ScanBounds bounds, BoundsOf(keys));
  const std::size_t memory_bytes = settings.memory_bytes.value_or(options.memory_budget_bytes);
  return remote::MirrorSetup{
      .keys = {std::move(keyspace), std::move(bounds)},
      .lag = settings.lag,
      .memory_bytes = std::max(memory_bytes, kMirrorMemoryMin),
      .make_scheduler = [] { return MakeThreadScheduler(1); },
      .make_seed = EntropySeed,
      .make_store =
          [](std::size_t bytes) { return OpenMirrorStore(MakeThreadScheduler(1), bytes); }};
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
  const remote::UrlSettings settings = connection->url_settings();
  remote::RemoteDatabase::Setup setup{.connection = connection,
                                      .is_read_only = options.read_only,
                                      .on_event = options.callbacks.event};
  if (!settings.keyspace.empty()) {
    const bool may_create = options.create_if_missing && !options.read_only;
    FIRN_TRY_ASSIGN(setup.root,
                    remote::OpenKeyspaceOn(*connection, settings.keyspace, may_create, {}));
  }
  if (settings.mirror) {
    FIRN_TRY_ASSIGN(setup.mirror, MirrorSetupOf(*settings.mirror, setup.root, options));
  }
  auto database = std::make_shared<remote::RemoteDatabase>(std::move(setup));
  if (remote::MirrorKeeper* const keeper = database->mirror_keeper()) {
    FIRN_TRY(keeper->AwaitFirstCopy(values.is_interrupted));
  }
  return DatabaseOf(std::move(database));
}

Database DatabaseOf(std::shared_ptr<remote::RemoteDatabase> remote) {
  Keyspaces::Reference root = remote->root();
  return Database(std::make_unique<internal::DatabaseHandle>(
      std::move(remote), std::move(root), internal::DatabaseHandle::OnDestruction::kCloses));
}

}  // namespace firn
