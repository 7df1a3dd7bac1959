// SPDX-License-Identifier: Apache-2.0
#include "cli/store/store_command.h"

#include <chrono>
#include <optional>
#include <utility>

#include "base/check.h"
#include "cli/store/stores.h"

namespace firn::cli {

namespace {

// For each of the requests with which a miss looks into the other API, unless --timeout is given.
constexpr std::chrono::milliseconds kOtherApiTimeout{250};

}  // namespace

StoreCommand::StoreCommand(const ClientRoot& root, const std::string& name,
                           const std::string& summary, const std::string& examples,
                           StoreAccess access)
    : DirectoryCommand(root, name, summary, examples, access) {
  AddKeyspaceFlag();
  Bind("--etcd", store_flags().is_etcd, "Use the keys of etcd's API, not of firn.v1");
  Bind("--etcd-endpoint", store_flags().etcd_endpoint,
       std::string("Implies --etcd. ") + kEtcdEndpointHelp);
  for (const char* flag : {"--etcd", "--etcd-endpoint"}) {
    ExcludeDataFor(flag);
    OverrideUrlKeyspaceWith(flag);
  }
  argument("--keyspace").Excludes({"--etcd", "--etcd-endpoint"});
  LetEtcdEndpointSuffice();
  ListOptionsLast();
}

// An empty value, as from an unset shell variable, must not select another store.
StoreKind StoreCommand::kind() const {
  if (has_directory()) {
    return StoreKind::kDirectory;
  }
  return store_flags().is_etcd || Has("--etcd-endpoint") ? StoreKind::kEtcd : StoreKind::kFirn;
}

Reply<std::unique_ptr<Store>> StoreCommand::Open(const ClientContext& context,
                                                 const Options& options) const {
  if (kind() == StoreKind::kDirectory) {
    return OpenDirectory(options);
  }
  if (kind() == StoreKind::kFirn) {
    return OpenCluster(context);
  }
  FIRN_TRY_ASSIGN(std::unique_ptr<EtcdConnection> etcd, ConnectToEtcd(context));
  return NewEtcdStore(std::move(etcd));
}

Reply<std::unique_ptr<EtcdConnection>> StoreCommand::ConnectToEtcd(
    const ClientContext& context) const {
  return Has("--etcd-endpoint")
             ? EtcdConnection::Open(context.client_options, store_flags().etcd_endpoint)
             : EtcdConnection::Discover(context, context.client_options);
}

Outcome StoreCommand::WithStore(const ClientContext& context,
                                const std::function<Outcome(Store&)>& action) const {
  return RunAndClose(Open(context), action);
}

Outcome StoreCommand::WithStore(const ClientContext& context, Staleness staleness,
                                const std::function<Outcome(Store&)>& action) const {
  return RunAndClose(kind() == StoreKind::kFirn ? OpenCluster(context, staleness) : Open(context),
                     action);
}

// The requests carry the caller's credentials, so they reveal nothing that it may not read.
void StoreCommand::PointToOtherApi(const ClientContext& context, const KeySpan& keys,
                                   const std::string& purpose) const {
  if (kind() == StoreKind::kDirectory || Has("--etcd-endpoint") ||
      !store_flags().keyspace.empty() || context.is_json) {
    return;
  }
  client::ClientOptions options = context.client_options;
  options.timeout = context.has_timeout() ? options.timeout : kOtherApiTimeout;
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
    context.Warn(kind() == StoreKind::kEtcd ? "firn.v1 has " + what + ": omit --etcd" + purpose
                                            : "etcd's API has " + what + ": pass --etcd" + purpose);
    return false;
  }));
}

}  // namespace firn::cli
