// SPDX-License-Identifier: Apache-2.0
//
// etcd's Cluster service. A node of Firn joins by itself (`--join`) and moves by itself: adding and
// updating members by hand is refused with a text that says so.
#pragma once

#include "etcd/service/etcd_node.h"

namespace firn::server {

void AnswerMemberList(const EtcdNode& node, CallContext& exchange,
                      const etcdserverpb::MemberListRequest& request,
                      etcdserverpb::MemberListResponse& response);
void AnswerMemberAdd(const EtcdNode& node, CallContext& exchange,
                     const etcdserverpb::MemberAddRequest& request,
                     etcdserverpb::MemberAddResponse& response);
void AnswerMemberUpdate(const EtcdNode& node, CallContext& exchange,
                        const etcdserverpb::MemberUpdateRequest& request,
                        etcdserverpb::MemberUpdateResponse& response);
void AnswerMemberRemove(const EtcdNode& node, CallContext& exchange,
                        const etcdserverpb::MemberRemoveRequest& request,
                        etcdserverpb::MemberRemoveResponse& response);
void AnswerMemberPromote(const EtcdNode& node, CallContext& exchange,
                         const etcdserverpb::MemberPromoteRequest& request,
                         etcdserverpb::MemberPromoteResponse& response);

}  // namespace firn::server
