// SPDX-License-Identifier: Apache-2.0
#include "server/lockout_check.h"

#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "base/check.h"
#include "cluster/addresses_file.h"
#include "db/version/version_set.h"
#include "env/posix_file_system.h"
#include "etcd/command.h"
#include "replica/log/raft_log.h"
#include "replica/log/vote_file.h"
#include "replica/node/node_directory.h"
#include "replica/types/command.h"
#include "server/config/exposed_ports.h"

namespace firn::server {
namespace {

// Returns whether authentication is enabled after the entry, given whether it was before.
Result<bool> HasUsersAfter(const LogEntry& entry, bool has_users) {
  std::vector<Command> commands;
  FIRN_TRY(DecodeGroup(entry.data, commands));
  for (const Command& command : commands) {
    if (command.kind != Command::Kind::kEtcd) {
      continue;
    }
    FIRN_TRY_ASSIGN(const etcd::Request request, etcd::DecodeRequest(command.operations));
    if (const auto* change = std::get_if<etcd::ChangeAuth>(&request.command)) {
      has_users = change->kind == etcd::ChangeAuth::Kind::kEnable ||
                  (has_users && change->kind != etcd::ChangeAuth::Kind::kDisable);
    }
  }
  return has_users;
}

// Reads the manifest, because the tables may be in an archive. A node that was killed may have the
// change only in its log.
Result<bool> HasUsers(const std::string& directory) {
  NodeSetup node;
  node.environment.files = PosixFileSystem();
  node.directory = directory;
  const std::shared_ptr<FileSystem>& files = node.environment.files;
  FIRN_TRY_ASSIGN(const auto vote, VoteFile::Open(*files, LogPath(node)));
  const std::string store = StorePath(node, vote->record().store);
  FIRN_TRY_ASSIGN(
      const auto versions,
      VersionSet::Recover(files, store, std::make_shared<TableDirectory>(files, store, nullptr)));
  FIRN_TRY_ASSIGN(const ReplicaState flushed,
                  DecodeReplicaState(versions->version()->applied().state));
  FIRN_TRY_ASSIGN(const auto log, RaftLog::Inspect(LogSetupOf(node, flushed)));
  bool has_users = flushed.etcd.auth_enabled;
  for (LogIndex index = flushed.index.Next(); index <= log->LastIndex(); index = index.Next()) {
    FIRN_TRY_ASSIGN(const LogEntry entry, log->Read(index));
    if (entry.kind == EntryKind::kData && !entry.data.empty()) {
      FIRN_TRY_ASSIGN(has_users, HasUsersAfter(entry, has_users));
    }
  }
  return has_users;
}

}  // namespace

Result<void> CheckForLockout(const LoadedConfig& loaded) {
  const Config& config = loaded.config;
  if (!cluster::HasServedStrangers(config.data)) {
    return {};
  }
  if (loaded.origins.at("tls-client-certificates") == kOriginWithClientCa) {
    return InvalidConfig(
        "tls-client-ca makes client certificates required, but this node has admitted clients "
        "without one: set tls-client-certificates to required, or to optional if clients use "
        "passwords");
  }
  // A damaged node must start, so that its cluster can repair it. It refuses strangers either way.
  if (const std::string port = PortForStrangers(config);
      !port.empty() && !HasUsers(config.data).value_or(true)) {
    return InvalidConfig(
        port +
        " can be reached from other machines, and this node has no users, so it would refuse its "
        "clients: set tls-client-ca and require certificates, or start with --insecure until you "
        "have enabled authentication");
  }
  return {};
}

}  // namespace firn::server
