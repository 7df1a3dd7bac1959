// SPDX-License-Identifier: Apache-2.0

#include "cluster/member/status_queries.h"

#include <algorithm>

#include "env/descriptor_table.h"

namespace firn::cluster {

const MemberStatus* FindMember(const ReplicaStatus& status, NodeId id) {
  const auto found = std::ranges::find(status.members, id, &MemberStatus::id);
  return found == status.members.end() ? nullptr : &*found;
}

bool IsVoter(const ReplicaStatus& status, NodeId id) {
  const MemberStatus* member = FindMember(status, id);
  return member != nullptr && !member->is_learner;
}

bool IsLearner(const ReplicaStatus& status, NodeId id) {
  const MemberStatus* member = FindMember(status, id);
  return member != nullptr && member->is_learner;
}

bool IsDiskFull(const ReplicaStatus& status) {
  return status.needs_space && !posix::LacksDescriptors();
}

}  // namespace firn::cluster
