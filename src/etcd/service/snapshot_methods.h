// SPDX-License-Identifier: Apache-2.0
//
// The way out and the way in: Maintenance.Snapshot sends a file that etcd can restore from, and
// firn.v1.EtcdService/Import takes what `firn etcd import` has read of one.
#pragma once

#include "etcd/import.pb.h"
#include "etcd/service/etcd_node.h"
#include "server/services/guarded_stream.h"

namespace firn::server {

// Of files in which a snapshot stands until it is sent.
inline constexpr std::string_view kSnapshotPrefix = "etcd-snapshot-";

std::shared_ptr<StreamHandler> SendSnapshot(const EtcdNode& node, const Credentials& credentials,
                                            std::shared_ptr<Outbox> outbox);
void AnswerImport(const EtcdNode& node, CallContext& exchange, const v1::ImportRequest& request,
                  v1::ImportResponse& response);

}  // namespace firn::server
