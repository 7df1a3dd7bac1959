// SPDX-License-Identifier: Apache-2.0
//
// The members of an etcd cluster, as its files record them. From etcd 3.6 on the database has them.
// Before that it may have wrong ones or none, and the v2 store in the newest snapshot file decides.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "cluster/takeover/bolt_file.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "raft/types.h"
#include "replica/types/member.h"

namespace firn::cluster {

struct EtcdMembers {
  // Returns the members at an index that the database has applied, `applied` or earlier.
  // kCorruption.
  static Result<EtcdMembers> Read(FileSystem& files, const std::string& snap_directory,
                                  const BoltFile& database, std::uint64_t applied);
  // Applies a committed change, or ignores it as etcd does if it is impossible.
  void Apply(const std::string& member_change);

  std::uint64_t index = 0;
  std::map<NodeId, Member> by_id{};  // Unstarted. Voters have `wants_vote`.
  bool has_v2_keys = false;
};

// The ID that etcd and `etcdutl snapshot restore` give to a member of an initial cluster.
NodeId InitialMemberId(const Member& member, const std::string& token);

}  // namespace firn::cluster
