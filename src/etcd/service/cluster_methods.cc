// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/cluster_methods.h"

#include <chrono>
#include <memory>
#include <string>

#include "base/check.h"
#include "replica/etcd_rows.h"

namespace firn::server {
namespace {

constexpr std::chrono::seconds kMembersMax{2};

using Members = google::protobuf::RepeatedPtrField<etcdserverpb::Member>;

// A member that has not published its client URL has no name, like an unstarted etcd member.
Result<void> List(EtcdNode& node, Members& members, NodeId except = {}) {
  const ReplicaStatus status = node.node.replica.Status();
  const std::shared_ptr<Engine> engine = node.node.replica.engine();
  for (const MemberStatus& member : status.members) {
    if (member.id == except) {
      continue;
    }
    etcdserverpb::Member& shown = *members.Add();
    shown.set_id(member.id.value);
    shown.add_peerurls("http://" + member.member.peer_address);
    shown.set_islearner(member.is_learner);
    FIRN_TRY_ASSIGN(const TracedRead row, engine->Get(etcd::MemberRowName(member.id.value), {}));
    if (row.value) {
      FIRN_TRY_ASSIGN(const etcd::MemberRow known, etcd::DecodeMemberRow(*row.value));
      shown.set_name(std::string(known.name));
      shown.add_clienturls(std::string(known.client_url));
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
void Change(EtcdNode& node, CallContext& exchange, const MembershipRequest& request,
            Response& response) {
  const auto finish = [&node, request, &response](CommandStatus status) {
    if (status == CommandStatus::kNotLeader) {
      status = node.change_at_leader(request) ? CommandStatus::kDone : CommandStatus::kRefused;
    }
    if (status != CommandStatus::kDone) {
      return status == CommandStatus::kRefused ? ErrorOf(request, node.node.replica.Status())
                                               : EtcdStatusOf(status);
    }
    node.Fill(*response.mutable_header());
    const NodeId removed =
        request.kind == MembershipRequest::Kind::kRemove ? request.node : NodeId{};
    const Result<void> listed = List(node, *response.mutable_members(), removed);
    return listed ? RpcStatus{} : EtcdStatusOf(listed.error());
  };
  node.node.replica.ChangeMembership(
      request, [&node, &exchange, finish](const MembershipReply& reply) {
        node.node.workers.Post(
            [&exchange, finish, status = reply.status] { exchange.End(finish(status)); });
      });
}

}  // namespace

// Linearizable, but falls back to the local view without a leader. A node that has just joined
// waits briefly to learn the membership.
void AnswerMemberList(EtcdNode& node, CallContext& exchange, const etcdserverpb::MemberListRequest&,
                      etcdserverpb::MemberListResponse& response) {
  const auto end = [&node, &exchange, &response] {
    node.Fill(*response.mutable_header());
    response.mutable_header()->clear_revision();
    const Result<void> listed = List(node, *response.mutable_members());
    exchange.End(listed ? RpcStatus{} : EtcdStatusOf(listed.error()));
  };
  const auto is_member = [self = node.node.id()](const ReplicaStatus& status) {
    return FindMember(status, self) != nullptr;
  };
  node.node.replica.Read([&node, end, is_member](CommandStatus) {
    node.node.workers.Post([&node, end, is_member] {
      if (is_member(node.node.replica.Status())) {
        return end();
      }
      node.node.status_watch.Await(
          {.holds = is_member,
           .limit = kMembersMax,
           .done = [&node, end](bool, const ReplicaStatus&) { node.node.workers.Post(end); }});
    });
  });
}

void AnswerMemberAdd(EtcdNode&, CallContext& exchange, const etcdserverpb::MemberAddRequest&,
                     etcdserverpb::MemberAddResponse&) {
  exchange.End(NotImplemented("member add: start the new node with --join, and it is a member"));
}

void AnswerMemberUpdate(EtcdNode&, CallContext& exchange, const etcdserverpb::MemberUpdateRequest&,
                        etcdserverpb::MemberUpdateResponse&) {
  exchange.End(NotImplemented("member update: a node that has moved tells the others by itself"));
}

void AnswerMemberRemove(EtcdNode& node, CallContext& exchange,
                        const etcdserverpb::MemberRemoveRequest& request,
                        etcdserverpb::MemberRemoveResponse& response) {
  const MembershipRequest change{
      .kind = MembershipRequest::Kind::kRemove, .node = {request.id()}, .member = {}};
  if (FindMember(node.node.replica.Status(), change.node) == nullptr) {
    return exchange.End(kErrMemberNotFound);
  }
  Change(node, exchange, change, response);
}

void AnswerMemberPromote(EtcdNode& node, CallContext& exchange,
                         const etcdserverpb::MemberPromoteRequest& request,
                         etcdserverpb::MemberPromoteResponse& response) {
  const ReplicaStatus status = node.node.replica.Status();
  const MemberStatus* member = FindMember(status, {request.id()});
  if (member != nullptr && !member->is_learner) {
    return exchange.End(kErrMemberNotLearner);
  }
  Change(node, exchange,
         {.kind = MembershipRequest::Kind::kPromote, .node = {request.id()}, .member = {}},
         response);
}

}  // namespace firn::server
