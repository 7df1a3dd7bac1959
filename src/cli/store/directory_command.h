// SPDX-License-Identifier: Apache-2.0
//
// A command that works on a cluster, or with --data DIR on an embedded database. Its action has no
// client if it has a directory. --data also takes a cluster's URL.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cli/store/client_command.h"
#include "cli/store/store.h"
#include "firn/options.h"

namespace firn::cli {

// What a command may do to a directory or a keyspace. Only kCreate has the flag --create.
enum class StoreAccess : std::uint8_t {
  kRead,    // Changes no file, and works while another process writes.
  kWrite,   // The database and the keyspace must exist.
  kCreate,  // As kWrite, but --create creates them.
};

class DirectoryOpener;

struct StoreFlags {
  std::string directory{};
  const DirectoryOpener* opener = nullptr;
  std::string keyspace{};
  bool creates = false;
  bool is_read_only = false;  // Lowers the access to kRead. Has no flag.
  bool is_etcd = false;
  std::string etcd_endpoint{};
};

class DirectoryCommand : public ClientCommand {
 public:
  DirectoryCommand(const ClientRoot& root, const std::string& name, const std::string& summary,
                   const std::string& examples, StoreAccess access);

  // Without the flag, the command uses the keyspace in the cluster's URL.
  void AddKeyspaceFlag() const;
  // Says that a declared flag selects other keys than those of the URL's keyspace.
  void OverrideUrlKeyspaceWith(const std::string& flag) const;
  // These say where a declared flag applies. Those for the archive require --data at first.
  void RequireDataFor(const std::string& flag) const;
  void AllowWithoutData(const std::string& flag) const;
  void ExcludeDataFor(const std::string& flag) const;

  // Sets the action, which runs only if CheckFlags succeeds.
  void Run(std::function<Outcome(const ClientContext&)> action) const;

  // The rest is for the command's action. An empty value, as from an unset shell variable, must not
  // select a cluster.
  bool has_directory() const { return Has("--data"); }
  // A command may change them before it opens, for example to create without --create.
  StoreFlags& store_flags() const { return store_flags_; }
  // Rejects flags that contradict each other.
  Result<void> CheckFlags() const;
  // The access overrides the options that say whether to create or write.
  Reply<std::unique_ptr<Store>> OpenDirectory(const Options& options = {}) const;
  // Opens the cluster's firn.v1 keys. `context` must outlive the result.
  Reply<std::unique_ptr<Store>> OpenCluster(const ClientContext& context,
                                            Staleness staleness = {}) const;
  // Refuses a key that names a database, a node's directory or a cluster, unless a flag says where
  // the keys are.
  Result<void> RejectLocationAsKey(const std::string& argument) const;

 private:
  struct FlagScopes {
    std::vector<std::string> directory;
    std::vector<std::string> cluster;
    std::vector<std::string> keyspace_overrides{};  // Empty if the command takes no keyspace.
  };

  StoreAccess access() const { return store_flags_.is_read_only ? StoreAccess::kRead : access_; }

  StoreAccess access_;
  StoreFlags& store_flags_;
  FlagScopes& scopes_;
};

// Runs `action` on the store, if it has opened, and closes it.
Outcome RunAndClose(const Reply<std::unique_ptr<Store>>& store,
                    const std::function<Outcome(Store&)>& action);

}  // namespace firn::cli
