// SPDX-License-Identifier: Apache-2.0
//
// etcd's Cluster service. Firn nodes join (`--join`) and announce new addresses themselves, so
// MemberAdd and MemberUpdate fail with a message that explains this.
#include <chrono>
#include <memory>
#include <string>

#include "base/check.h"
#include "etcd/service/etcd_node.h"
#include "etcd/service/method_table.h"
#include "replica/etcd_rows.h"
#include "rpc/tls/certificates.h"

namespace firn::server {
namespace {

constexpr std::chrono::seconds kMembershipTimeout{2};

using Members = google::protobuf::RepeatedPtrField<etcdserverpb::Member>;

// A member that has not published its client URL has no name, like an unstarted etcd member.
Result<void> List(EtcdNode& node, Members& members, NodeId except = {}) {
  const ReplicaStatus status = node.server.replica.Status();
  const std::shared_ptr<Engine> engine = node.server.replica.engine();
  for (const MemberStatus& member : status.members) {
    if (member.id == except) {
      continue;
    }
    etcdserverpb::Member& proto = *members.Add();
    proto.set_id(member.id.value);
    proto.add_peerurls("http://" + member.member.peer_address);
    proto.set_islearner(member.is_learner);
    FIRN_TRY_ASSIGN(const TracedRead row, engine->Get(etcd::MemberRowName(member.id.value), {}));
    if (row.value) {
      FIRN_TRY_ASSIGN(const etcd::MemberRow known, etcd::DecodeMemberRow(*row.value));
      proto.set_name(std::string(known.name));
      for (const std::string& url : ListItems(known.client_url)) {
        proto.add_clienturls(url);
      }
    }
  }
  return {};
}

RpcStatus ErrorOf(const MembershipRequest& request, const ReplicaStatus& status) {
  const MemberStatus* member = FindMember(status, request.node);
  if (member == nullptr) {
    return kErrMemberNotFound;
  }
  if (request.kind == MembershipRequest::Kind::kPromote) {
    return member->is_learner ? kErrLearnerNotReady : kErrMemberNotLearner;
  }
  return kErrTooFewMembers;
}

template <typename Response>
void Change(EtcdNode& node, CallContext& call, const MembershipRequest& request,
            Response& response) {
  const auto finish = [&node, request, &response](CommandStatus status) {
    if (status == CommandStatus::kNotLeader) {
      status = node.change_at_leader(request) ? CommandStatus::kDone : CommandStatus::kRefused;
    }
    if (status != CommandStatus::kDone) {
      return status == CommandStatus::kRefused ? ErrorOf(request, node.server.replica.Status())
                                               : EtcdStatusOf(status);
    }
    node.FillHeader(*response.mutable_header());
    const NodeId removed =
        request.kind == MembershipRequest::Kind::kRemove ? request.node : NodeId{};
    const Result<void> listed = List(node, *response.mutable_members(), removed);
    return listed ? RpcStatus{} : EtcdStatusOf(listed.error());
  };
  node.server.replica.ChangeMembership(request, [&node, &call,
                                                 finish](const MembershipReply& reply) {
    node.server.workers.Post([&call, finish, status = reply.status] { call.End(finish(status)); });
  });
}

// Linearizable, but falls back to the local view without a leader. A node that has just joined
// waits briefly to learn the membership.
void AnswerMemberList(EtcdNode& node, CallContext& call, const etcdserverpb::MemberListRequest&,
                      etcdserverpb::MemberListResponse& response) {
  const auto end = [&node, &call, &response] {
    node.FillHeader(*response.mutable_header());
    response.mutable_header()->clear_revision();
    const Result<void> listed = List(node, *response.mutable_members());
    call.End(listed ? RpcStatus{} : EtcdStatusOf(listed.error()));
  };
  const auto is_member = [self = node.server.id()](const ReplicaStatus& status) {
    return FindMember(status, self) != nullptr;
  };
  node.server.replica.Read([&node, end, is_member](CommandStatus) {
    node.server.workers.Post([&node, end, is_member] {
      if (is_member(node.server.replica.Status())) {
        return end();
      }
      node.server.status_watch.Await(
          {.holds = is_member,
           .limit = kMembershipTimeout,
           .done = [&node, end](bool, const ReplicaStatus&) { node.server.workers.Post(end); }});
    });
  });
}

void AnswerMemberAdd(EtcdNode&, CallContext& call, const etcdserverpb::MemberAddRequest&,
                     etcdserverpb::MemberAddResponse&) {
  call.End(NotImplemented("member add: start the new node with --join instead"));
}

void AnswerMemberUpdate(EtcdNode&, CallContext& call, const etcdserverpb::MemberUpdateRequest&,
                        etcdserverpb::MemberUpdateResponse&) {
  call.End(NotImplemented("member update: a node announces its new address automatically"));
}

void AnswerMemberRemove(EtcdNode& node, CallContext& call,
                        const etcdserverpb::MemberRemoveRequest& request,
                        etcdserverpb::MemberRemoveResponse& response) {
  const MembershipRequest change{
      .kind = MembershipRequest::Kind::kRemove, .node = {request.id()}, .member = {}};
  if (FindMember(node.server.replica.Status(), change.node) == nullptr) {
    return call.End(kErrMemberNotFound);
  }
  Change(node, call, change, response);
}

void AnswerMemberPromote(EtcdNode& node, CallContext& call,
                         const etcdserverpb::MemberPromoteRequest& request,
                         etcdserverpb::MemberPromoteResponse& response) {
  const ReplicaStatus status = node.server.replica.Status();
  const MemberStatus* member = FindMember(status, {request.id()});
  if (member != nullptr && !member->is_learner) {
    return call.End(kErrMemberNotLearner);
  }
  Change(node, call,
         {.kind = MembershipRequest::Kind::kPromote, .node = {request.id()}, .member = {}},
         response);
}

}  // namespace

void RegisterClusterService(MethodTable& table) {
  using namespace etcdserverpb;
  table.Add<MemberAddRequest, MemberAddResponse>(Method::kEtcdMemberAdd, {"/cluster/member/add"},
                                                 AnswerMemberAdd);
  table.Add<MemberRemoveRequest, MemberRemoveResponse>(
      Method::kEtcdMemberRemove, {"/cluster/member/remove"}, AnswerMemberRemove);
  table.Add<MemberUpdateRequest, MemberUpdateResponse>(
      Method::kEtcdMemberUpdate, {"/cluster/member/update"}, AnswerMemberUpdate);
  table.Add<MemberListRequest, MemberListResponse>(Method::kEtcdMemberList,
                                                   {"/cluster/member/list"}, AnswerMemberList);
  table.Add<MemberPromoteRequest, MemberPromoteResponse>(
      Method::kEtcdMemberPromote, {"/cluster/member/promote"}, AnswerMemberPromote);
}

}  // namespace firn::server
