// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/cluster_service.h"

#include <chrono>
#include <string>
#include <type_traits>
#include <vector>

#include "base/check.h"
#include "cluster/member/status_queries.h"
#include "etcd/rpc.pb.h"
#include "net/endpoint.h"
#include "replica/types/member_addresses.h"
#include "server/etcd/etcd_error.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

constexpr std::chrono::seconds kMembershipTimeout{2};

constexpr ConstStatus kErrBadPeerUrls{rpc::RpcCode::kInvalidArgument,
                                      "etcdserver: given member URLs are invalid"};
constexpr ConstStatus kErrPeerUrlsExist{rpc::RpcCode::kFailedPrecondition,
                                        "etcdserver: Peer URLs already exists"};
constexpr ConstStatus kErrTooManyLearners{rpc::RpcCode::kFailedPrecondition,
                                          "etcdserver: too many learner members in cluster"};

Result<void> FillMember(EtcdClusterService& service, const MemberStatus& status,
                        etcdserverpb::Member& proto) {
  const Member& member = status.member;
  proto.set_id(status.id.value);
  proto.set_name(member.name);
  proto.set_islearner(status.is_learner);
  for (const std::string& url : SplitAddresses(member.peer_urls)) {
    proto.add_peerurls(url);
  }
  if (member.peer_urls.empty()) {
    proto.add_peerurls(net::UrlOfAddress(member.peer_address, service.peers.has_tls()));
  }
  FIRN_TRY_ASSIGN(const TracedRead row,
                  service.replica.engine()->Get(etcd::MemberRowName(status.id.value), {}));
  if (row.value && !member.is_unstarted()) {
    FIRN_TRY_ASSIGN(const etcd::MemberRow known, etcd::DecodeMemberRow(*row.value));
    proto.set_name(std::string(known.name));
    for (const std::string& url : SplitAddresses(std::string(known.client_url))) {
      proto.add_clienturls(url);
    }
  }
  return {};
}

template <typename Response>
rpc::RpcStatus List(EtcdClusterService& service, const std::vector<MemberStatus>& members,
                    Response& response) {
  service.node.FillHeader(*response.mutable_header());
  response.mutable_header()->clear_revision();
  for (const MemberStatus& member : members) {
    if (const Result<void> filled = FillMember(service, member, *response.add_members()); !filled) {
      return EtcdStatusOf(filled.error());
    }
  }
  return {};
}

rpc::RpcStatus ErrorOf(const MembershipReply& reply) {
  using enum MembershipError;
  if (reply.status != CommandStatus::kRefused) {
    return EtcdStatusOf(reply.status);
  }
  switch (reply.error) {
    case kNotFound: return kErrMemberNotFound;
    case kBadUrls: return kErrBadPeerUrls;
    case kUrlsInUse: return kErrPeerUrlsExist;
    case kTooManyLearners: return kErrTooManyLearners;
    case kNotCaughtUp: return kErrLearnerNotReady;
    case kLastVoter: return kErrTooFewMembers;
    case kUnhealthy: return kErrUnhealthy;
    case kOther: break;
  }
  return {rpc::RpcCode::kFailedPrecondition, "etcdserver: " + reply.reason};
}

// Blocks. This node may lag behind the change, and never applies its own removal.
template <typename Response>
rpc::RpcStatus ChangeAndList(EtcdClusterService& service, const MembershipRequest& request,
                             Response& response) {
  const MembershipReply reply = service.change_at_leader(request);
  if (reply.status != CommandStatus::kDone) {
    return ErrorOf(reply);
  }
  std::vector<MemberStatus> members = service.replica.Status().members;
  const auto is_affected = [&](const MemberStatus& member) { return member.id == reply.node; };
  if (request.kind == MembershipRequest::Kind::kRemove ||
      request.kind == MembershipRequest::Kind::kAnnounce) {
    std::erase_if(members, is_affected);
  }
  if constexpr (std::is_same_v<Response, etcdserverpb::MemberAddResponse>) {
    members.push_back(
        {.id = reply.node, .member = request.member, .is_learner = true, .match = {}});
    if (const auto filled = FillMember(service, members.back(), *response.mutable_member());
        !filled) {
      return EtcdStatusOf(filled.error());
    }
    // This confirms the request. The list shows a voter only once it counts toward the quorum.
    response.mutable_member()->set_islearner(!request.member.wants_vote);
  }
  return List(service, members, response);
}

template <typename Response>
void Change(EtcdClusterService& service, CallContext& call, const MembershipRequest& request,
            Response& response) {
  service.node.AwaitLinearizable(call, [&service, &call, request, &response] {
    const ReplicaStatus status = service.replica.Status();
    const MemberStatus* member = cluster::FindMember(status, request.node);
    if (member == nullptr && request.kind != MembershipRequest::Kind::kAnnounce) {
      return call.End(kErrMemberNotFound);
    }
    if (request.kind == MembershipRequest::Kind::kPromote && !member->is_learner) {
      return call.End(kErrMemberNotLearner);
    }
    service.workers.Submit([&service, &call, request, &response] {
      call.End(ChangeAndList(service, request, response));
    });
  });
}

template <typename Response>
void ChangeWithUrls(EtcdClusterService& service, CallContext& call, MembershipRequest request,
                    const google::protobuf::RepeatedPtrField<std::string>& urls,
                    Response& response) {
  std::string& joined = request.member.peer_urls;
  for (const std::string& url : urls) {
    joined += (joined.empty() ? "" : ",") + url;
  }
  if (urls.empty() || std::ssize(AddressesOfUrls(joined)) != urls.size()) {
    return call.End(kErrBadPeerUrls);
  }
  Change(service, call, request, response);
}

// A node that has just joined waits briefly to learn the membership.
void AnswerMemberList(EtcdClusterService& service, CallContext& call,
                      const etcdserverpb::MemberListRequest& request,
                      etcdserverpb::MemberListResponse& response) {
  const auto end = [&service, &call, &response] {
    service.workers.Submit([&service, &call, &response] {
      call.End(List(service, service.replica.Status().members, response));
    });
  };
  const auto is_member = [self = service.node.id()](const ReplicaStatus& status) {
    return cluster::FindMember(status, self) != nullptr;
  };
  if (request.linearizable()) {
    service.node.AwaitLinearizable(call, end);
  } else if (is_member(service.replica.Status())) {
    end();
  } else {
    service.status_watch.Await({.holds = is_member,
                                .limit = kMembershipTimeout,
                                .done = [end](bool, const ReplicaStatus&) { end(); }});
  }
}

void AnswerMemberAdd(EtcdClusterService& service, CallContext& call,
                     const etcdserverpb::MemberAddRequest& request,
                     etcdserverpb::MemberAddResponse& response) {
  MembershipRequest change{MembershipRequest::Kind::kAnnounce, {}, {}};
  change.member.wants_vote = !request.islearner();
  ChangeWithUrls(service, call, change, request.peerurls(), response);
}

void AnswerMemberUpdate(EtcdClusterService& service, CallContext& call,
                        const etcdserverpb::MemberUpdateRequest& request,
                        etcdserverpb::MemberUpdateResponse& response) {
  ChangeWithUrls(service, call, {MembershipRequest::Kind::kUpdate, {request.id()}, {}},
                 request.peerurls(), response);
}

void AnswerMemberRemove(EtcdClusterService& service, CallContext& call,
                        const etcdserverpb::MemberRemoveRequest& request,
                        etcdserverpb::MemberRemoveResponse& response) {
  Change(service, call, {MembershipRequest::Kind::kRemove, {request.id()}, {}}, response);
}

void AnswerMemberPromote(EtcdClusterService& service, CallContext& call,
                         const etcdserverpb::MemberPromoteRequest& request,
                         etcdserverpb::MemberPromoteResponse& response) {
  Change(service, call, {MembershipRequest::Kind::kPromote, {request.id()}, {}}, response);
}

}  // namespace

std::span<const Method> EtcdClusterService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/etcdserverpb.Cluster/MemberAdd",
       .rule = Administrator(),
       .handler = Unary<AnswerMemberAdd>(),
       .json_paths = {"/cluster/member/add"}},
      {.path = "/etcdserverpb.Cluster/MemberRemove",
       .rule = Administrator(),
       .handler = Unary<AnswerMemberRemove>(),
       .json_paths = {"/cluster/member/remove"}},
      {.path = "/etcdserverpb.Cluster/MemberUpdate",
       .rule = Administrator(),
       .handler = Unary<AnswerMemberUpdate>(),
       .json_paths = {"/cluster/member/update"}},
      {.path = "/etcdserverpb.Cluster/MemberList",
       .rule = AnyUser(),
       .handler = Unary<AnswerMemberList>(),
       .json_paths = {"/cluster/member/list"}},
      {.path = "/etcdserverpb.Cluster/MemberPromote",
       .rule = Administrator(),
       .handler = Unary<AnswerMemberPromote>(),
       .json_paths = {"/cluster/member/promote"}},
  };
  return kMethods;
}

}  // namespace firn::server
