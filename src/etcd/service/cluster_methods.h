// SPDX-License-Identifier: Apache-2.0
//
// etcd's Cluster service. Firn nodes join (`--join`) and announce new addresses themselves, so
// MemberAdd and MemberUpdate fail with a message that explains this.
#pragma once

#include "etcd/service/etcd_node.h"

namespace firn::server {

void AnswerMemberList(EtcdNode& node, CallContext& call,
                      const etcdserverpb::MemberListRequest& request,
                      etcdserverpb::MemberListResponse& response);
void AnswerMemberAdd(EtcdNode& node, CallContext& call,
                     const etcdserverpb::MemberAddRequest& request,
                     etcdserverpb::MemberAddResponse& response);
void AnswerMemberUpdate(EtcdNode& node, CallContext& call,
                        const etcdserverpb::MemberUpdateRequest& request,
                        etcdserverpb::MemberUpdateResponse& response);
void AnswerMemberRemove(EtcdNode& node, CallContext& call,
                        const etcdserverpb::MemberRemoveRequest& request,
                        etcdserverpb::MemberRemoveResponse& response);
void AnswerMemberPromote(EtcdNode& node, CallContext& call,
                         const etcdserverpb::MemberPromoteRequest& request,
                         etcdserverpb::MemberPromoteResponse& response);

}  // namespace firn::server
