// SPDX-License-Identifier: Apache-2.0
//
// etcd's Maintenance service, with snapshot export and import. Firn reclaims space automatically,
// so there is nothing to defragment and no quota alarm to disarm.
#pragma once

#include "etcd/import.pb.h"
#include "etcd/service/etcd_node.h"
#include "server/services/access_guard.h"

namespace firn::server {

// --- Status and administration.

// The etcd version reported to clients.
inline constexpr const char* kEtcdVersion = "3.6.14";
inline constexpr const char* kEtcdClusterVersion = "3.6.0";

// The total size of tables and memtables.
std::int64_t StoredBytes(const Engine& engine);

void AnswerStatus(EtcdNode& node, CallContext& call, const etcdserverpb::StatusRequest& request,
                  etcdserverpb::StatusResponse& response);
void AnswerAlarm(EtcdNode& node, CallContext& call, const etcdserverpb::AlarmRequest& request,
                 etcdserverpb::AlarmResponse& response);
void AnswerDefragment(EtcdNode& node, CallContext& call,
                      const etcdserverpb::DefragmentRequest& request,
                      etcdserverpb::DefragmentResponse& response);
void AnswerHash(EtcdNode& node, CallContext& call, const etcdserverpb::HashRequest& request,
                etcdserverpb::HashResponse& response);
void AnswerHashKV(EtcdNode& node, CallContext& call, const etcdserverpb::HashKVRequest& request,
                  etcdserverpb::HashKVResponse& response);
void AnswerMoveLeader(EtcdNode& node, CallContext& call,
                      const etcdserverpb::MoveLeaderRequest& request,
                      etcdserverpb::MoveLeaderResponse& response);
void AnswerDowngrade(EtcdNode& node, CallContext& call,
                     const etcdserverpb::DowngradeRequest& request,
                     etcdserverpb::DowngradeResponse& response);

// --- Snapshot and import.
//
// Maintenance.Snapshot sends a file that etcd can restore. firn.v1.EtcdService/Import receives the
// data that `firn etcd import` reads from such a file.

// Name prefix of temporary snapshot files.
inline constexpr std::string_view kSnapshotPrefix = "etcd-snapshot-";

std::shared_ptr<StreamHandler> SendSnapshot(EtcdNode& node, const Credentials& credentials,
                                            std::shared_ptr<Outbox> outbox);
void AnswerImport(EtcdNode& node, CallContext& call, const v1::ImportRequest& request,
                  v1::ImportResponse& response);

}  // namespace firn::server
