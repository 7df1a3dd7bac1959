// SPDX-License-Identifier: Apache-2.0
//
// Converts validated KV requests to etcd's data model. The results point into the requests. Pure
// functions.
#pragma once

#include "etcd/range.h"
#include "etcd/rpc.pb.h"
#include "etcd/txn.h"

namespace firn::server {

etcd::Operation OperationOf(const etcdserverpb::PutRequest& request);
etcd::Operation OperationOf(const etcdserverpb::DeleteRangeRequest& request);
etcd::Txn TxnOf(const etcdserverpb::TxnRequest& request);
etcd::RangeOptions OptionsOf(const etcdserverpb::RangeRequest& request);

// Whether the response will contain keys.
bool ReturnsKeys(const etcdserverpb::TxnRequest& request);
// Whether a transaction writes nothing, and whether its reads may be stale.
bool IsReadOnly(const etcdserverpb::TxnRequest& request);
bool IsSerializable(const etcdserverpb::TxnRequest& request);

}  // namespace firn::server
