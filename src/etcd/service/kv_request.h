// SPDX-License-Identifier: Apache-2.0
//
// Requests of etcd's KV service: whether they make sense, and what they mean for the store.
#pragma once

#include "etcd/rpc.pb.h"
#include "etcd/txn.h"
#include "rpc/wire_format.h"

namespace firn::server {

// OK, or what is wrong with it.
RpcStatus Check(const etcdserverpb::RangeRequest& request);
RpcStatus Check(const etcdserverpb::PutRequest& request);
RpcStatus Check(const etcdserverpb::DeleteRangeRequest& request);
RpcStatus Check(const etcdserverpb::TxnRequest& request, int operations_max);

// These point into the request, which was checked.
etcd::Operation OperationOf(const etcdserverpb::RangeRequest& request);
etcd::Operation OperationOf(const etcdserverpb::PutRequest& request);
etcd::Operation OperationOf(const etcdserverpb::DeleteRangeRequest& request);
etcd::Txn TxnOf(const etcdserverpb::TxnRequest& request);

etcd::RangeView ViewOf(const etcdserverpb::RangeRequest& request);

// Whether its answer shows keys, so that the states it speaks of must be kept until then.
bool ShowsKeys(const etcdserverpb::TxnRequest& request);

}  // namespace firn::server
