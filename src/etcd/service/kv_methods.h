// SPDX-License-Identifier: Apache-2.0
//
// etcd's KV service. Writes go through the log, and the receiving node responds once it has applied
// them. Reads wait for a read index from the leader unless they are serializable. Response data is
// read on the call's thread if it is in memory, and on a worker otherwise.
#pragma once

#include "etcd/service/etcd_node.h"

namespace firn::server {

void AnswerRange(EtcdNode& node, CallContext& call, const etcdserverpb::RangeRequest& request,
                 etcdserverpb::RangeResponse& response);
void AnswerPut(EtcdNode& node, CallContext& call, const etcdserverpb::PutRequest& request,
               etcdserverpb::PutResponse& response);
void AnswerDeleteRange(EtcdNode& node, CallContext& call,
                       const etcdserverpb::DeleteRangeRequest& request,
                       etcdserverpb::DeleteRangeResponse& response);
void AnswerTxn(EtcdNode& node, CallContext& call, const etcdserverpb::TxnRequest& request,
               etcdserverpb::TxnResponse& response);
void AnswerCompact(EtcdNode& node, CallContext& call,
                   const etcdserverpb::CompactionRequest& request,
                   etcdserverpb::CompactionResponse& response);

}  // namespace firn::server
