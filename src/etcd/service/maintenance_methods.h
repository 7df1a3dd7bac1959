// SPDX-License-Identifier: Apache-2.0
//
// etcd's Maintenance service, as far as it makes sense here: space comes back by itself, so that
// there is nothing to defragment, and no quota whose alarm would have to be disarmed.
#pragma once

#include "etcd/service/etcd_node.h"

namespace firn::server {

// What clients are told of: with which etcd they may think they speak.
inline constexpr const char* kEtcdVersion = "3.6.14";
inline constexpr const char* kEtcdClusterVersion = "3.6.0";

// In tables and memtables.
std::int64_t StoredBytes(const Engine& engine);

void AnswerStatus(const EtcdNode& node, CallContext& exchange,
                  const etcdserverpb::StatusRequest& request,
                  etcdserverpb::StatusResponse& response);
void AnswerAlarm(const EtcdNode& node, CallContext& exchange,
                 const etcdserverpb::AlarmRequest& request, etcdserverpb::AlarmResponse& response);
void AnswerDefragment(const EtcdNode& node, CallContext& exchange,
                      const etcdserverpb::DefragmentRequest& request,
                      etcdserverpb::DefragmentResponse& response);
void AnswerHash(const EtcdNode& node, CallContext& exchange,
                const etcdserverpb::HashRequest& request, etcdserverpb::HashResponse& response);
void AnswerHashKV(const EtcdNode& node, CallContext& exchange,
                  const etcdserverpb::HashKVRequest& request,
                  etcdserverpb::HashKVResponse& response);
void AnswerMoveLeader(const EtcdNode& node, CallContext& exchange,
                      const etcdserverpb::MoveLeaderRequest& request,
                      etcdserverpb::MoveLeaderResponse& response);
void AnswerDowngrade(const EtcdNode& node, CallContext& exchange,
                     const etcdserverpb::DowngradeRequest& request,
                     etcdserverpb::DowngradeResponse& response);

}  // namespace firn::server
