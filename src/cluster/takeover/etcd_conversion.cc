// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/etcd_conversion.h"

#include <string>

#include "base/check.h"
#include "cluster/takeover/member_folder.h"
#include "cluster/takeover/origin_file.h"
#include "db/directory/plaintext_warning.h"
#include "env/posix_file_system.h"
#include "env/scheduler.h"
#include "replica/node/node_directory.h"

namespace firn::cluster {

namespace {

Result<void> BuildDraft(const NodeSetup& node, const NodeSetup& draft,
                        const EtcdConversion& conversion) {
  const EtcdDirectory& etcd = conversion.etcd;
  const auto fill = [&](StateMachine& store) -> Result<void> {
    FIRN_TRY(etcd.Load(store, conversion.is_stopping));
    // The other members may have issued later revisions.
    return etcd.drops_members ? BumpEtcdRevision(store, node.environment.scheduler->clock())
                              : Result<void>();
  };
  FIRN_TRY(CreateNode(draft, conversion.identity, conversion.initial, fill));
  FIRN_TRY(WriteOrigin(draft.directory, {etcd.fingerprint, etcd.position}));
  FIRN_TRY(ReplaceFile(JoinPath(draft.directory, kRecoveredFileName),
                       "of cluster " + FormatId(etcd.position.cluster) + "\n"));
  if (etcd.is_forced) {
    FIRN_TRY(ReplaceFile(JoinPath(draft.directory, kForcedFileName), ""));
  }
  if (NeedsPlaintextWarning(*PosixFileSystem(), node.directory)) {
    FIRN_TRY(WriteEncryptionMark(*PosixFileSystem(), draft.directory));
  }
  if (conversion.initial.members.size() == 1) {
    return {};
  }
  // With JOIN, the node is not ready until a majority has the data.
  FIRN_TRY_ASSIGN(const std::string join,
                  ReadWholeFile(*PosixFileSystem(), JoinPath(node.directory, kJoinFileName)));
  return ReplaceFile(JoinPath(draft.directory, kJoinFileName), join);
}

}  // namespace

Result<void> CreateNodeFromEtcd(const NodeSetup& node, const EtcdConversion& conversion) {
  NodeSetup draft = node;
  draft.directory = DraftOf(node.directory);
  draft.environment.scrub.reset();
  Result<void> built = BuildDraft(node, draft, conversion);
  if (!built) {
    static_cast<void>(RemoveTree(draft.directory));
    if (built.error().code != ErrorCode::kCorruption) {
      return built;
    }
  }
  FIRN_TRY(RemoveTree(node.directory));  // It has no node, and a founder has deferred to nobody.
  if (built) {
    return RenameTree(draft.directory, node.directory);
  }
  return Error{ErrorCode::kConflict,
               "cannot take over " + conversion.etcd.database + ": " + built.error().context +
                   (conversion.initial.members.size() == 1
                        ? "; restore a snapshot"
                        : "; to let another member convert its database, keep this one stopped, "
                          "and restart the others without their folders member/firn")};
}

}  // namespace firn::cluster
