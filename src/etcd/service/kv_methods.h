// SPDX-License-Identifier: Apache-2.0
//
// etcd's KV service. A write is carried out by the log, and answered where it was asked once it is
// applied there. A read waits for the leader's word that the store is fresh, unless it says that it
// need not. What an answer shows is read in the call's own thread if memory holds it, else on a
// worker.
#pragma once

#include "etcd/service/etcd_node.h"

namespace firn::server {

void AnswerRange(const EtcdNode& node, CallContext& exchange,
                 const etcdserverpb::RangeRequest& request, etcdserverpb::RangeResponse& response);
void AnswerPut(const EtcdNode& node, CallContext& exchange, const etcdserverpb::PutRequest& request,
               etcdserverpb::PutResponse& response);
void AnswerDeleteRange(const EtcdNode& node, CallContext& exchange,
                       const etcdserverpb::DeleteRangeRequest& request,
                       etcdserverpb::DeleteRangeResponse& response);
void AnswerTxn(const EtcdNode& node, CallContext& exchange, const etcdserverpb::TxnRequest& request,
               etcdserverpb::TxnResponse& response);
void AnswerCompact(const EtcdNode& node, CallContext& exchange,
                   const etcdserverpb::CompactionRequest& request,
                   etcdserverpb::CompactionResponse& response);

}  // namespace firn::server
