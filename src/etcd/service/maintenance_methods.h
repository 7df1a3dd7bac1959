// SPDX-License-Identifier: Apache-2.0
//
// etcd's Maintenance service, as far as it makes sense here: space comes back by itself, so that
// there is nothing to defragment, and no quota whose alarm would have to be disarmed.
#pragma once

#include "etcd/import.pb.h"
#include "etcd/service/etcd_node.h"
#include "server/services/access_guard.h"

namespace firn::server {

// --- Maintenance methods.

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

// --- Snapshot methods.
//
// The way out and the way in: Maintenance.Snapshot sends a file that etcd can restore from, and
// firn.v1.EtcdService/Import takes what `firn etcd import` has read of one.

// Of files in which a snapshot stands until it is sent.
inline constexpr std::string_view kSnapshotPrefix = "etcd-snapshot-";

std::shared_ptr<StreamHandler> SendSnapshot(const EtcdNode& node, const Credentials& credentials,
                                            std::shared_ptr<Outbox> outbox);
void AnswerImport(const EtcdNode& node, CallContext& exchange, const v1::ImportRequest& request,
                  v1::ImportResponse& response);

}  // namespace firn::server
