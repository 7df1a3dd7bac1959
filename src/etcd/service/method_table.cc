// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/method_table.h"

#include <algorithm>

#include "etcd/service/auth_methods.h"
#include "etcd/service/cluster_methods.h"
#include "etcd/service/kv_methods.h"
#include "etcd/service/lease_methods.h"
#include "etcd/service/lock_methods.h"
#include "etcd/service/maintenance_methods.h"
#include "etcd/service/watch_stream.h"
#include "server/services/calls.h"

namespace firn::server {
namespace {

using namespace etcdserverpb;  // Contains only messages.
using google::protobuf::Message;

// A unary call that is answered like its JSON counterpart.
class EtcdCall final : public UnaryCall {
 public:
  EtcdCall(const ServiceContext& node, Method method, const MethodHandler* handler)
      : UnaryCall(node, method), handler_(*handler) {}

 private:
  Message& request() override { return *request_; }
  const Message& response() const override { return *response_; }
  void Begin() override { handler_.answer(*this, *request_, *response_); }

  const MethodHandler& handler_;
  const std::unique_ptr<Message> request_{handler_.request->New()};
  const std::unique_ptr<Message> response_{handler_.response->New()};
};

bool WantsLeader(const Caller& caller) { return caller.Metadata("hasleader") == "true"; }

}  // namespace

template <typename Request, typename Response>
void MethodTable::Add(Method method, Paths paths, Answer<Request, Response> answer) {
  AddUnary(method, paths,
           {.request = &Request::default_instance(),
            .response = &Response::default_instance(),
            .answer = [&node = node_, answer](CallContext& call, const Message& request,
                                              Message& response) {
              answer(node, call, static_cast<const Request&>(request),
                     static_cast<Response&>(response));
            }});
}

void MethodTable::AddUnary(Method method, Paths paths, MethodHandler handler) {
  const MethodHandler& unguarded = unary_.emplace_back(handler);
  AddMethod<EtcdCall>(grpc_, node_.server, method, &unguarded);  // UnaryCall runs the guard.
  handler.answer = [this, method, &unguarded](CallContext& call, const Message& request,
                                              Message& response) {
    node_.server.guard.Run(method, call, request,
                           [&] { unguarded.answer(call, request, response); });
  };
  for (const char* path : paths) {
    json_[path] = handler;
  }
}

template <typename Request, typename Response>
void MethodTable::AddStreams(Method method, Paths paths, Handle handle, bool has_single_response) {
  const MakeListener bound = [&node = node_, method, handle](
                                 const Caller& caller, const std::shared_ptr<Outbox>& outbox) {
    const bool needs_leader = WantsLeader(caller);
    if (needs_leader && node.server.replica.etcd().leader.value == 0 &&
        node.streams.has_had_leader()) {
      outbox->End(kErrNoLeader);
      return std::shared_ptr<RequestListener>();
    }
    node.streams.Add(outbox, needs_leader);
    const Credentials credentials = caller.GetCredentials();
    return std::shared_ptr<RequestListener>(std::make_shared<GuardedStream>(
        GuardedStream::Setup{.guard = node.server.guard,
                             .workers = node.server.workers,
                             .method = method,
                             .credentials = credentials,
                             .outbox = outbox,
                             .handler = handle(node, credentials, outbox)}));
  };
  const Message* prototype = &Request::default_instance();
  AddMethod<DuplexCall>(grpc_, node_.server, method, prototype, bound);
  for (const char* path : paths) {
    json_[path] = {.request = &Request::default_instance(),
                   .response = &Response::default_instance(),
                   .listen = bound,
                   .has_single_response = has_single_response};
  }
}

MethodTable::MethodTable(EtcdNode& node) : node_(node) {
  AddKv();
  AddLeaseAndWatch();
  AddCluster();
  AddMaintenance();
  AddAuth();
  AddLocks();
}

void MethodTable::AddKv() {
  Add<RangeRequest, RangeResponse>(Method::kEtcdRange, {"/kv/range"}, AnswerRange);
  Add<PutRequest, PutResponse>(Method::kEtcdPut, {"/kv/put"}, AnswerPut);
  Add<DeleteRangeRequest, DeleteRangeResponse>(Method::kEtcdDeleteRange, {"/kv/deleterange"},
                                               AnswerDeleteRange);
  Add<TxnRequest, TxnResponse>(Method::kEtcdTxn, {"/kv/txn"}, AnswerTxn);
  Add<CompactionRequest, CompactionResponse>(Method::kEtcdCompact, {"/kv/compaction"},
                                             AnswerCompact);
}

void MethodTable::AddLeaseAndWatch() {
  Add<LeaseGrantRequest, LeaseGrantResponse>(Method::kEtcdLeaseGrant, {"/lease/grant"},
                                             AnswerLeaseGrant);
  Add<LeaseRevokeRequest, LeaseRevokeResponse>(
      Method::kEtcdLeaseRevoke, {"/lease/revoke", "/kv/lease/revoke"}, AnswerLeaseRevoke);
  Add<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>(
      Method::kEtcdLeaseTimeToLive, {"/lease/timetolive", "/kv/lease/timetolive"},
      AnswerLeaseTimeToLive);
  Add<LeaseLeasesRequest, LeaseLeasesResponse>(
      Method::kEtcdLeaseLeases, {"/lease/leases", "/kv/lease/leases"}, AnswerLeaseLeases);
  AddStreams<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(Method::kEtcdLeaseKeepAlive,
                                                            {"/lease/keepalive"}, KeepLeasesAlive);
  AddStreams<WatchRequest, WatchResponse>(Method::kEtcdWatch, {"/watch"}, Watch);
}

void MethodTable::AddCluster() {
  Add<MemberAddRequest, MemberAddResponse>(Method::kEtcdMemberAdd, {"/cluster/member/add"},
                                           AnswerMemberAdd);
  Add<MemberRemoveRequest, MemberRemoveResponse>(Method::kEtcdMemberRemove,
                                                 {"/cluster/member/remove"}, AnswerMemberRemove);
  Add<MemberUpdateRequest, MemberUpdateResponse>(Method::kEtcdMemberUpdate,
                                                 {"/cluster/member/update"}, AnswerMemberUpdate);
  Add<MemberListRequest, MemberListResponse>(Method::kEtcdMemberList, {"/cluster/member/list"},
                                             AnswerMemberList);
  Add<MemberPromoteRequest, MemberPromoteResponse>(
      Method::kEtcdMemberPromote, {"/cluster/member/promote"}, AnswerMemberPromote);
}

void MethodTable::AddMaintenance() {
  Add<AlarmRequest, AlarmResponse>(Method::kEtcdAlarm, {"/maintenance/alarm"}, AnswerAlarm);
  Add<StatusRequest, StatusResponse>(Method::kEtcdStatus, {"/maintenance/status"}, AnswerStatus);
  Add<DefragmentRequest, DefragmentResponse>(Method::kEtcdDefragment, {"/maintenance/defragment"},
                                             AnswerDefragment);
  Add<HashRequest, HashResponse>(Method::kEtcdHash, {}, AnswerHash);
  Add<HashKVRequest, HashKVResponse>(Method::kEtcdHashKV, {"/maintenance/hash"}, AnswerHashKV);
  Add<MoveLeaderRequest, MoveLeaderResponse>(
      Method::kEtcdMoveLeader, {"/maintenance/transfer-leadership"}, AnswerMoveLeader);
  AddStreams<SnapshotRequest, SnapshotResponse>(Method::kEtcdSnapshot, {"/maintenance/snapshot"},
                                                SendSnapshot);
  Add<v1::ImportRequest, v1::ImportResponse>(Method::kEtcdImport, {}, AnswerImport);
  Add<DowngradeRequest, DowngradeResponse>(Method::kEtcdDowngrade, {"/maintenance/downgrade"},
                                           AnswerDowngrade);
}

void MethodTable::AddAuth() {
  Add<AuthEnableRequest, AuthEnableResponse>(Method::kEtcdAuthEnable, {"/auth/enable"},
                                             AnswerAuthEnable);
  Add<AuthDisableRequest, AuthDisableResponse>(Method::kEtcdAuthDisable, {"/auth/disable"},
                                               AnswerAuthDisable);
  Add<AuthStatusRequest, AuthStatusResponse>(Method::kEtcdAuthStatus, {"/auth/status"},
                                             AnswerAuthStatus);
  Add<AuthenticateRequest, AuthenticateResponse>(Method::kEtcdAuthenticate, {"/auth/authenticate"},
                                                 AnswerAuthenticate);
  Add<AuthUserAddRequest, AuthUserAddResponse>(Method::kEtcdUserAdd, {"/auth/user/add"},
                                               AnswerUserAdd);
  Add<AuthUserGetRequest, AuthUserGetResponse>(Method::kEtcdUserGet, {"/auth/user/get"},
                                               AnswerUserGet);
  Add<AuthUserListRequest, AuthUserListResponse>(Method::kEtcdUserList, {"/auth/user/list"},
                                                 AnswerUserList);
  Add<AuthUserDeleteRequest, AuthUserDeleteResponse>(Method::kEtcdUserDelete, {"/auth/user/delete"},
                                                     AnswerUserDelete);
  Add<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse>(
      Method::kEtcdUserChangePassword, {"/auth/user/changepw"}, AnswerUserChangePassword);
  Add<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse>(
      Method::kEtcdUserGrantRole, {"/auth/user/grant"}, AnswerUserGrantRole);
  Add<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse>(
      Method::kEtcdUserRevokeRole, {"/auth/user/revoke"}, AnswerUserRevokeRole);
  Add<AuthRoleAddRequest, AuthRoleAddResponse>(Method::kEtcdRoleAdd, {"/auth/role/add"},
                                               AnswerRoleAdd);
  Add<AuthRoleGetRequest, AuthRoleGetResponse>(Method::kEtcdRoleGet, {"/auth/role/get"},
                                               AnswerRoleGet);
  Add<AuthRoleListRequest, AuthRoleListResponse>(Method::kEtcdRoleList, {"/auth/role/list"},
                                                 AnswerRoleList);
  Add<AuthRoleDeleteRequest, AuthRoleDeleteResponse>(Method::kEtcdRoleDelete, {"/auth/role/delete"},
                                                     AnswerRoleDelete);
  Add<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse>(
      Method::kEtcdRoleGrantPermission, {"/auth/role/grant"}, AnswerRoleGrantPermission);
  Add<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse>(
      Method::kEtcdRoleRevokePermission, {"/auth/role/revoke"}, AnswerRoleRevokePermission);
}

void MethodTable::AddLocks() {
  using namespace v3electionpb;
  using namespace v3lockpb;
  AddStreams<LockRequest, LockResponse>(Method::kEtcdLock, {"/lock/lock"}, Lock, true);
  Add<UnlockRequest, UnlockResponse>(Method::kEtcdUnlock, {"/lock/unlock"}, AnswerUnlock);
  AddStreams<CampaignRequest, CampaignResponse>(Method::kEtcdCampaign, {"/election/campaign"},
                                                Campaign, true);
  Add<ProclaimRequest, ProclaimResponse>(Method::kEtcdProclaim, {"/election/proclaim"},
                                         AnswerProclaim);
  Add<LeaderRequest, LeaderResponse>(Method::kEtcdLeader, {"/election/leader"}, AnswerLeader);
  AddStreams<LeaderRequest, LeaderResponse>(Method::kEtcdObserve, {"/election/observe"}, Observe);
  Add<ResignRequest, ResignResponse>(Method::kEtcdResign, {"/election/resign"}, AnswerResign);
}

// Clients older than 3.4 use the /v3beta prefix.
const MethodHandler* MethodTable::Find(std::string_view path) const {
  for (const std::string_view version : {"/v3", "/v3beta"}) {
    if (path.starts_with(version) && path.substr(version.size()).starts_with('/')) {
      const auto found = json_.find(path.substr(version.size()));
      return found == json_.end() ? nullptr : &found->second;
    }
  }
  return nullptr;
}

}  // namespace firn::server
