// SPDX-License-Identifier: Apache-2.0
//
// Questions about a replica's status.
#pragma once

#include "replica/replica.h"

namespace firn::cluster {

const MemberStatus* FindMember(const ReplicaStatus& status, NodeId id);
bool IsVoter(const ReplicaStatus& status, NodeId id);
bool IsLearner(const ReplicaStatus& status, NodeId id);
// The replica also reports `needs_space` when it has run out of descriptors.
bool IsDiskFull(const ReplicaStatus& status);

}  // namespace firn::cluster
