// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover_founder.h"

#include <string>

#include "base/check.h"
#include "cluster/join_file.h"
#include "cluster/takeover/etcd_directory.h"
#include "cluster/takeover/member_folder.h"
#include "env/posix_file_system.h"
#include "net/log.h"
#include "replica/node/node_directory.h"

namespace firn::cluster {

namespace {

Result<void> BuildDraft(const BootstrapOptions& setup, const NodeSetup& draft,
                        const Identity& identity, const ReplicaState& initial) {
  const EtcdDirectory& etcd = *setup.local.config.etcd_directory;
  FIRN_TRY(CreateNode(draft, identity, initial, [&](StateMachine& store) -> Result<void> {
    FIRN_TRY(etcd.Load(store, setup.local.is_stopping));
    // The other members may have issued later revisions.
    return etcd.drops_members ? BumpEtcdRevision(store, setup.local.scheduler.clock())
                              : Result<void>();
  }));
  FIRN_TRY(WriteOrigin(draft.directory, {etcd.fingerprint, etcd.position}));
  FIRN_TRY(ReplaceFile(JoinPath(draft.directory, kRecoveredFileName),
                       "of cluster " + FormatId(etcd.position.cluster) + "\n"));
  if (etcd.is_forced) {
    FIRN_TRY(ReplaceFile(JoinPath(draft.directory, kForcedFileName), ""));
  }
  // With JOIN, the node serves no client until a majority has the data.
  FIRN_TRY_ASSIGN(const auto attempt, ReadJoinFile(setup.node.directory));
  return attempt && initial.members.size() > 1 ? WriteJoinFile(draft.directory, *attempt)
                                               : Result<void>();
}

}  // namespace

Result<void> CreateNodeFromEtcd(const BootstrapOptions& setup, const Identity& identity,
                                const ReplicaState& initial) {
  const EtcdDirectory& etcd = *setup.local.config.etcd_directory;
  net::Log(net::LogLevel::kInfo, "copying etcd's data",
           {{"from", etcd.database}, {"revision", std::to_string(etcd.position.revision)}});
  setup.on_wait("copying etcd's data");
  NodeSetup draft = setup.node;
  draft.directory = DraftOf(setup.node.directory);
  draft.environment.scrub.reset();
  if (Result<void> built = BuildDraft(setup, draft, identity, initial); !built) {
    static_cast<void>(RemoveTree(draft.directory));
    return built;
  }
  FIRN_TRY(RemoveTree(setup.node.directory));  // It has no node, and no peer knows its id yet.
  return RenameTree(draft.directory, setup.node.directory);
}

}  // namespace firn::cluster
