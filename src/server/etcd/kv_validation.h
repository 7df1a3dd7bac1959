// SPDX-License-Identifier: Apache-2.0
//
// Rejects the KV requests that etcd rejects, before anything is proposed. Pure functions over
// untrusted input.
#pragma once

#include "etcd/rpc.pb.h"
#include "rpc/rpc_status.h"

namespace firn::server {

rpc::RpcStatus ValidateRequest(const etcdserverpb::RangeRequest& request);
rpc::RpcStatus ValidateRequest(const etcdserverpb::PutRequest& request);
rpc::RpcStatus ValidateRequest(const etcdserverpb::DeleteRangeRequest& request);
// Also rejects a transaction that would write a key twice.
rpc::RpcStatus ValidateRequest(const etcdserverpb::TxnRequest& request, int operations_max);

}  // namespace firn::server
