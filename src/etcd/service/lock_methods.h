// SPDX-License-Identifier: Apache-2.0
//
// etcd's Lock and Election services: server-side versions of the key and lease recipes, for clients
// that lack them.
#pragma once

#include "etcd/election.pb.h"
#include "etcd/lock.pb.h"
#include "etcd/service/etcd_node.h"
#include "server/services/access_guard.h"

namespace firn::server {

// These respond once the caller holds the lock or wins the election.
std::shared_ptr<StreamHandler> Lock(EtcdNode& node, const Credentials& credentials,
                                    std::shared_ptr<Outbox> outbox);
std::shared_ptr<StreamHandler> Campaign(EtcdNode& node, const Credentials& credentials,
                                        std::shared_ptr<Outbox> outbox);
// Responds whenever the leader or its value changes.
std::shared_ptr<StreamHandler> Observe(EtcdNode& node, const Credentials& credentials,
                                       std::shared_ptr<Outbox> outbox);

void AnswerUnlock(EtcdNode& node, CallContext& call, const v3lockpb::UnlockRequest& request,
                  v3lockpb::UnlockResponse& response);
void AnswerProclaim(EtcdNode& node, CallContext& call, const v3electionpb::ProclaimRequest& request,
                    v3electionpb::ProclaimResponse& response);
void AnswerLeader(EtcdNode& node, CallContext& call, const v3electionpb::LeaderRequest& request,
                  v3electionpb::LeaderResponse& response);
void AnswerResign(EtcdNode& node, CallContext& call, const v3electionpb::ResignRequest& request,
                  v3electionpb::ResignResponse& response);

}  // namespace firn::server
