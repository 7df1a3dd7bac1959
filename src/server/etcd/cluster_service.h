// SPDX-License-Identifier: Apache-2.0
//
// etcd's Cluster service (docs/reference/etcd-api.md).
#pragma once

#include <functional>
#include <span>

#include "env/owned_lane.h"
#include "peer/peer_transport.h"
#include "replica/replica.h"
#include "server/etcd/etcd_node.h"
#include "server/member/status_watch.h"
#include "server/service/method.h"

namespace firn::server {

struct EtcdClusterService {
  static std::span<const Method> Methods();

  EtcdNode& node;
  Replica& replica;
  OwnedLane& workers;
  StatusWatch& status_watch;
  const PeerTransport& peers;
  // Forwards a membership change to the leader. Blocks.
  const std::function<MembershipReply(const MembershipRequest&)> change_at_leader;
};

}  // namespace firn::server
