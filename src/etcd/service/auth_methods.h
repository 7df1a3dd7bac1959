// SPDX-License-Identifier: Apache-2.0
//
// etcd's Auth service: manages users and roles, and exchanges passwords for tokens. AccessControl
// enforces the permissions.
#pragma once

#include "etcd/service/etcd_node.h"

namespace firn::server {

void AnswerAuthEnable(EtcdNode& node, CallContext& call,
                      const etcdserverpb::AuthEnableRequest& request,
                      etcdserverpb::AuthEnableResponse& response);
void AnswerAuthDisable(EtcdNode& node, CallContext& call,
                       const etcdserverpb::AuthDisableRequest& request,
                       etcdserverpb::AuthDisableResponse& response);
void AnswerAuthStatus(EtcdNode& node, CallContext& call,
                      const etcdserverpb::AuthStatusRequest& request,
                      etcdserverpb::AuthStatusResponse& response);
void AnswerAuthenticate(EtcdNode& node, CallContext& call,
                        const etcdserverpb::AuthenticateRequest& request,
                        etcdserverpb::AuthenticateResponse& response);

void AnswerUserAdd(EtcdNode& node, CallContext& call,
                   const etcdserverpb::AuthUserAddRequest& request,
                   etcdserverpb::AuthUserAddResponse& response);
void AnswerUserGet(EtcdNode& node, CallContext& call,
                   const etcdserverpb::AuthUserGetRequest& request,
                   etcdserverpb::AuthUserGetResponse& response);
void AnswerUserList(EtcdNode& node, CallContext& call,
                    const etcdserverpb::AuthUserListRequest& request,
                    etcdserverpb::AuthUserListResponse& response);
void AnswerUserDelete(EtcdNode& node, CallContext& call,
                      const etcdserverpb::AuthUserDeleteRequest& request,
                      etcdserverpb::AuthUserDeleteResponse& response);
void AnswerUserChangePassword(EtcdNode& node, CallContext& call,
                              const etcdserverpb::AuthUserChangePasswordRequest& request,
                              etcdserverpb::AuthUserChangePasswordResponse& response);
void AnswerUserGrantRole(EtcdNode& node, CallContext& call,
                         const etcdserverpb::AuthUserGrantRoleRequest& request,
                         etcdserverpb::AuthUserGrantRoleResponse& response);
void AnswerUserRevokeRole(EtcdNode& node, CallContext& call,
                          const etcdserverpb::AuthUserRevokeRoleRequest& request,
                          etcdserverpb::AuthUserRevokeRoleResponse& response);

void AnswerRoleAdd(EtcdNode& node, CallContext& call,
                   const etcdserverpb::AuthRoleAddRequest& request,
                   etcdserverpb::AuthRoleAddResponse& response);
void AnswerRoleGet(EtcdNode& node, CallContext& call,
                   const etcdserverpb::AuthRoleGetRequest& request,
                   etcdserverpb::AuthRoleGetResponse& response);
void AnswerRoleList(EtcdNode& node, CallContext& call,
                    const etcdserverpb::AuthRoleListRequest& request,
                    etcdserverpb::AuthRoleListResponse& response);
void AnswerRoleDelete(EtcdNode& node, CallContext& call,
                      const etcdserverpb::AuthRoleDeleteRequest& request,
                      etcdserverpb::AuthRoleDeleteResponse& response);
void AnswerRoleGrantPermission(EtcdNode& node, CallContext& call,
                               const etcdserverpb::AuthRoleGrantPermissionRequest& request,
                               etcdserverpb::AuthRoleGrantPermissionResponse& response);
void AnswerRoleRevokePermission(EtcdNode& node, CallContext& call,
                                const etcdserverpb::AuthRoleRevokePermissionRequest& request,
                                etcdserverpb::AuthRoleRevokePermissionResponse& response);

}  // namespace firn::server
