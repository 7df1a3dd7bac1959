// SPDX-License-Identifier: Apache-2.0
//
// The data directory of a stopped etcd, or one that `etcdutl snapshot restore` wrote, as the source
// of a node's data (docs/etcd/takeover.md).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "cluster/takeover/snapshot_import.h"
#include "cluster/takeover/takeover_rules.h"
#include "firn/result.h"
#include "raft/types.h"
#include "replica/state/state_machine.h"
#include "replica/types/member.h"

namespace firn::cluster {

// What to do if the logs may have committed writes that no database has.
inline constexpr const char* kApplyLogAdvice =
    "start etcd again on every member, stop its clients, put any key, stop etcd, then start Firn";

struct EtcdDirectory {
  struct Source {
    std::string member_folder;
    std::string wal_directory;  // Empty for etcd's default.
    // As for --force-new-cluster: drops the other members, and entries not known to be committed.
    bool is_forced = false;
  };
  // Reads the whole database, so that a damaged one is never chosen for the cluster. kBusy if etcd
  // is running. kConflict, with what to do, if the files are unusable or if a member that has no
  // peers to ask may lack a committed write.
  static Result<EtcdDirectory> Inspect(const Source& source);

  // Fills an empty store. kConflict if the database has changed since it was inspected.
  Result<ImportSummary> Load(StateMachine& store, const std::function<bool()>& is_stopping) const;

  std::string database{};  // Its path.
  std::string fingerprint{};
  NodeId self{};
  std::map<NodeId, Member> members{};  // As in EtcdMembers.
  EtcdPosition position{};
  bool is_restored = false;  // And etcd has not run on it.
  bool is_forced = false;
  bool drops_members = false;
  std::set<std::uint64_t> joined_clusters{};  // See MarkAsJoined.
};

}  // namespace firn::cluster
