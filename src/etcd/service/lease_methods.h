// SPDX-License-Identifier: Apache-2.0
//
// etcd's Lease service. Grants and revocations go through the log. The leader reports remaining
// TTLs, after a quorum has confirmed its leadership.
#pragma once

#include "etcd/service/etcd_node.h"
#include "server/services/access_guard.h"

namespace firn::server {

void AnswerLeaseGrant(EtcdNode& node, CallContext& call,
                      const etcdserverpb::LeaseGrantRequest& request,
                      etcdserverpb::LeaseGrantResponse& response);
void AnswerLeaseRevoke(EtcdNode& node, CallContext& call,
                       const etcdserverpb::LeaseRevokeRequest& request,
                       etcdserverpb::LeaseRevokeResponse& response);
void AnswerLeaseTimeToLive(EtcdNode& node, CallContext& call,
                           const etcdserverpb::LeaseTimeToLiveRequest& request,
                           etcdserverpb::LeaseTimeToLiveResponse& response);
void AnswerLeaseLeases(EtcdNode& node, CallContext& call,
                       const etcdserverpb::LeaseLeasesRequest& request,
                       etcdserverpb::LeaseLeasesResponse& response);
// A stream of renewals.
std::shared_ptr<StreamHandler> KeepLeasesAlive(EtcdNode& node, const Credentials& credentials,
                                               std::shared_ptr<Outbox> outbox);

}  // namespace firn::server
