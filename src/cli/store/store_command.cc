// SPDX-License-Identifier: Apache-2.0
#include "cli/store/store_command.h"

#include <chrono>
#include <optional>
#include <utility>

#include "base/check.h"
#include "cli/common/path_kind.h"
#include "cli/store/directory_opener.h"
#include "cli/store/stores.h"

namespace firn::cli {

namespace {

// For each of the requests with which a miss looks into the other API, unless --timeout is given.
constexpr std::chrono::milliseconds kOtherApiTimeout{250};

// A reader refuses some damage that a read-only database reads around.
Result<std::unique_ptr<Store>> OpenForReading(const StoreFlags& flags, Options options) {
  FIRN_TRY(RequireSource(flags.directory, PathKind::kDatabase));
  const auto followed = flags.opener->Follow(flags.directory, options);
  if (followed) {
    return NewDirectoryStore(Reader(*followed));
  }
  if (followed.error().code != ErrorCode::kCorruption) {
    return followed.error();
  }
  options.create_if_missing = false;
  options.read_only = true;
  Result<Database> database = flags.opener->Open(flags.directory, options);
  if (!database) {
    return followed.error();
  }
  return NewDirectoryStore(*std::move(database));
}

Result<std::unique_ptr<Store>> OpenForWriting(const StoreFlags& flags, Options options) {
  FIRN_TRY(RejectNodeDirectory(flags.directory));
  FIRN_TRY(flags.creates ? RequireTarget(flags.directory, {PathKind::kDatabase})
                         : RequireSource(flags.directory, PathKind::kDatabase));
  options.create_if_missing = flags.creates;
  options.read_only = false;
  FIRN_TRY_ASSIGN(Database database, flags.opener->Open(flags.directory, options));
  if (flags.creates && !flags.keyspace.empty()) {
    FIRN_TRY(database.Keyspace(flags.keyspace));
  }
  return NewDirectoryStore(std::move(database));
}

Reply<std::unique_ptr<Store>> OpenDirectoryStore(const StoreFlags& flags, StoreAccess access,
                                                 const Options& options) {
  const std::string how_to_create = access == StoreAccess::kCreate ? "; --create creates it" : "";
  Result<std::unique_ptr<Store>> store = access == StoreAccess::kRead
                                             ? OpenForReading(flags, options)
                                             : OpenForWriting(flags, options);
  if (!store) {
    client::Failure failure = AsFailure(store.error());
    if (store.error().code == ErrorCode::kBusy && access != StoreAccess::kRead) {
      failure.context += "; stop that process to write, or only read";
    } else if (store.error().code == ErrorCode::kNotFound && RequireTarget(flags.directory)) {
      failure.context += how_to_create;
    }
    return failure;
  }
  if (!flags.keyspace.empty()) {
    if (const Reply<Done> selected = (*store)->SelectKeyspace(flags.keyspace); !selected) {
      return client::Failure{selected.error().kind, selected.error().context + how_to_create};
    }
  }
  return *std::move(store);
}

}  // namespace

StoreCommand::StoreCommand(const ClientRoot& root, const std::string& name,
                           const std::string& summary, const std::string& examples,
                           StoreAccess access)
    : ClientCommand(root, name, summary, examples),
      access_(access),
      store_flags_(New<StoreFlags>()) {
  Bind("--data", store_flags_.directory, "Use the embedded database in this directory");
  Bind("--keyspace", store_flags_.keyspace, "Use this keyspace of that database");
  if (access == StoreAccess::kCreate) {
    Bind("--create", store_flags_.creates, "Create the database and keyspace if missing");
  }
  store_flags_.opener = &DirectoryOpener::AddTo(*this);
  Bind("--etcd", store_flags_.is_etcd, "Use the keys of etcd's API, not of firn.v1");
  Bind("--etcd-endpoint", store_flags_.etcd_endpoint,
       std::string("Implies --etcd. ") + kEtcdEndpointHelp);
  WorkLocallyWith("--data");
}

// An empty value, as from an unset shell variable, must not select another store.
StoreKind StoreCommand::kind() const {
  if (Has("--data")) {
    return StoreKind::kDirectory;
  }
  return store_flags_.is_etcd || Has("--etcd-endpoint") ? StoreKind::kEtcd : StoreKind::kFirn;
}

Result<void> StoreCommand::CheckFlags() const {
  const auto invalid = [](const std::string& text) {
    return Error{ErrorCode::kInvalidArgument, text};
  };
  if (!Has("--data")) {
    if (Has("--archive") || Has(KeyFlag::kName)) {
      return invalid("--archive and --archive-key-file require --data");
    }
    const bool has_create = access_ == StoreAccess::kCreate && Has("--create");
    return Has("--keyspace") || has_create ? invalid("--keyspace and --create require --data")
                                           : Result<void>();
  }
  for (const std::string flag : {"--endpoints", "--node", "--etcd", "--etcd-endpoint"}) {
    if (Has(flag)) {
      return invalid("specify either --data or " + flag);
    }
  }
  if (store_flags_.directory.empty() || (Has("--keyspace") && store_flags_.keyspace.empty())) {
    return invalid("--data and --keyspace must not be empty");
  }
  return {};
}

Reply<std::unique_ptr<Store>> StoreCommand::Open(const ClientContext& context,
                                                 const Options& options) const {
  if (const Result<void> valid = CheckFlags(); !valid) {
    return InvalidRequest(valid.error().context);
  }
  if (kind() == StoreKind::kDirectory) {
    return OpenDirectoryStore(store_flags_,
                              store_flags_.is_read_only ? StoreAccess::kRead : access_, options);
  }
  if (kind() == StoreKind::kFirn) {
    return NewFirnStore(*context.client, context.options);
  }
  FIRN_TRY_ASSIGN(std::unique_ptr<EtcdConnection> etcd,
                  Has("--etcd-endpoint")
                      ? EtcdConnection::Open(context.client_options, store_flags_.etcd_endpoint)
                      : EtcdConnection::Discover(context, context.client_options));
  return NewEtcdStore(std::move(etcd));
}

Outcome StoreCommand::WithStore(const ClientContext& context,
                                const std::function<Outcome(Store&)>& action) const {
  FIRN_TRY_ASSIGN(const std::unique_ptr<Store> store, Open(context));
  Outcome outcome = action(*store);
  const Reply<Done> closed = store->Close();
  return closed || !std::holds_alternative<int>(outcome) ? std::move(outcome) : closed.error();
}

// The requests carry the caller's credentials, so they reveal nothing that it may not read.
void StoreCommand::PointToOtherApi(const ClientContext& context, const KeySpan& keys) const {
  if (kind() == StoreKind::kDirectory || Has("--etcd-endpoint") || context.is_json) {
    return;
  }
  client::ClientOptions options = context.client_options;
  options.timeout = Has("--timeout") ? options.timeout : kOtherApiTimeout;
  options.absence_timeout = std::chrono::milliseconds(1);
  std::unique_ptr<Store> other;
  if (kind() == StoreKind::kEtcd) {
    other = NewFirnStore(*context.client,
                         {.timeout = options.timeout, .endpoint = context.options.endpoint});
  } else if (auto etcd = EtcdConnection::Discover(context, options)) {
    other = NewEtcdStore(std::move(*etcd));
  } else {
    return;
  }
  const std::string what = keys.end == keys.start + '\0' ? "this key" : "keys in this range";
  static_cast<void>(other->Scan({.keys = keys, .limit = 1, .keys_only = true}, [&](const auto&) {
    context.Warn(kind() == StoreKind::kEtcd ? "firn.v1 has " + what + ": omit --etcd"
                                            : "etcd's API has " + what + ": pass --etcd");
    return false;
  }));
}

}  // namespace firn::cli
