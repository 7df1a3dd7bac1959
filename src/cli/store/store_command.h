// SPDX-License-Identifier: Apache-2.0
//
// A command that works on any Store. Besides the flags of a DirectoryCommand, which select firn.v1
// or a directory, it has --keyspace NAME, and --etcd with --etcd-endpoint ADDRESS.
//
//   const StoreCommand command(root, "count", "Count keys", "  firn count\n", StoreAccess::kRead);
//   command.Run([command](const ClientContext& context) -> Outcome {
//     FIRN_TRY_ASSIGN(const std::unique_ptr<Store> store, command.Open(context));
//     …
//   });
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "cli/store/directory_command.h"
#include "cli/store/store.h"
#include "firn/options.h"

namespace firn::cli {

class EtcdConnection;

class StoreCommand : public DirectoryCommand {
 public:
  StoreCommand(const ClientRoot& root, const std::string& name, const std::string& summary,
               const std::string& examples, StoreAccess access);

  // The rest is for the command's action. With a directory, its context has no client.
  StoreKind kind() const;
  // `context` must outlive the result. `options` tune a directory.
  Reply<std::unique_ptr<Store>> Open(const ClientContext& context,
                                     const Options& options = {}) const;
  Reply<std::unique_ptr<EtcdConnection>> ConnectToEtcd(const ClientContext& context) const;
  // Opens the store, runs `action` and closes the store.
  Outcome WithStore(const ClientContext& context,
                    const std::function<Outcome(Store&)>& action) const;
  // The same for a read that may be stale, and so must find its keyspace without a leader.
  Outcome WithStore(const ClientContext& context, Staleness staleness,
                    const std::function<Outcome(Store&)>& action) const;
  // For a command that may have missed its keys: warns if the cluster's other API has keys in this
  // span. `purpose` ends the advice.
  void PointToOtherApi(const ClientContext& context, const KeySpan& keys,
                       const std::string& purpose = "") const;
};

}  // namespace firn::cli
