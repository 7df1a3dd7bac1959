// SPDX-License-Identifier: Apache-2.0
#include "server/firn/cluster_service.h"

#include <algorithm>
#include <string>
#include <type_traits>

#include "firn/v1/cluster.pb.h"
#include "net/log.h"
#include "replica/requests.h"
#include "server/firn/address_conflict.h"
#include "server/firn/member_authority.h"
#include "server/firn/operator_validation.h"
#include "server/firn/write_validation.h"
#include "server/service/calls.h"

namespace firn::server {

namespace {

// Raft aborts a transfer that has not completed within a few election timeouts.
constexpr std::chrono::seconds kTransferMax{5};
constexpr std::uint64_t kRetryMs = 1'000;

v1::Role RoleOf(const ReplicaStatus& status, NodeId self) {
  const MemberStatus* member = FindMember(status, self);
  if (member != nullptr && member->is_learner) {
    return v1::ROLE_LEARNER;
  }
  switch (status.raft.role) {
    case RaftRole::kFollower: return v1::ROLE_FOLLOWER;
    case RaftRole::kCandidate:
    case RaftRole::kPreCandidate: return v1::ROLE_CANDIDATE;
    case RaftRole::kLeader: return v1::ROLE_LEADER;
  }
  return v1::ROLE_UNSPECIFIED;
}

void DescribeMember(const MemberStatus& member, const ReplicaStatus& status,
                    v1::Member& described) {
  described.set_node_id(member.id.value);
  described.set_is_learner(member.is_learner);
  described.set_peer_address(member.member.peer_address);
  described.set_client_address(member.member.client_address);
  described.set_directory_id(member.member.directory);
  described.set_match_index(member.match.value);
  if (status.raft.role == RaftRole::kLeader) {
    const std::uint64_t last = std::max(status.durable.value, status.raft.hard.commit.value);
    described.set_lag(last - std::min(last, member.match.value));
  }
  described.set_is_active(member.is_active);
  described.set_gets_snapshot(member.gets_snapshot);
}

// Per-method overloads that validate the request and build the response.
MembershipOrError Validated(const v1::AddMemberRequest& request, const Limits& limits) {
  return Validate(request, limits);
}
template <typename Request>
MembershipOrError Validated(const Request& request, const Limits&) {
  return Validate(request);
}

template <typename Request, typename Response>
void DescribeChange(const Replica&, NodeId, const Request&, Response&) {}

void DescribeChange(const Replica&, NodeId, const v1::PromoteMemberRequest& request,
                    v1::PromoteMemberResponse& response) {
  response.set_replaced(request.replaces());
}

// The status may not reflect the change yet.
void DescribeChange(const Replica& replica, NodeId added, const v1::AddMemberRequest& request,
                    v1::AddMemberResponse& response) {
  const ReplicaStatus status = replica.Status();
  response.set_cluster_id(replica.identity().cluster);
  response.set_node_id(added.value);
  for (const MemberStatus& member : status.members) {
    DescribeMember(member, status, *response.add_members());
  }
  if (FindMember(status, added) == nullptr) {
    v1::Member& member = *response.add_members();
    member.set_node_id(added.value);
    member.set_is_learner(true);
    member.set_peer_address(request.peer_address());
    member.set_client_address(request.client_address());
    member.set_directory_id(request.directory_id());
  }
}

// Whether the request asks the leader to remove itself while other voters exist.
bool RemovesLeader(const MembershipRequest& request, const ReplicaStatus& status, NodeId self) {
  const auto voters = std::ranges::count(status.members, false, &MemberStatus::is_learner);
  return request.kind == MembershipRequest::Kind::kRemove && request.node == self &&
         status.raft.role == RaftRole::kLeader && voters > 1;
}

// Transfers leadership to `to`, or to any voter if it is 0. Passes `done` the new leader, or 0 on
// timeout.
void TransferLeadership(const ServiceContext& node, NodeId to,
                        const std::function<void(NodeId)>& done) {
  const auto has_moved = [to, self = node.id()](const ReplicaStatus& now) {
    const NodeId leader = now.raft.leader;
    return leader.value != 0 && leader != self && (to.value == 0 || leader == to);
  };
  const auto report = [done](bool holds, const ReplicaStatus& now) {
    done(holds ? now.raft.leader : NodeId{});
  };
  node.status_watch.Await({.holds = has_moved, .limit = kTransferMax, .done = report});
  node.replica.TransferLeadership(to);
}

template <typename Request, typename Response>
class ChangeCall final : public TypedCall<Request, Response> {
 public:
  using TypedCall<Request, Response>::TypedCall;

 private:
  void Begin() override {
    const ServiceContext& node = this->node_;
    const MembershipOrError validated = Validated(this->request_, node.limits);
    if (const auto* refusal = std::get_if<RpcError>(&validated)) {
      return this->Refuse(*refusal);
    }
    if (this->IsClosed()) {
      return this->Refuse(node.availability.WhyClosed());
    }
    const auto& request = std::get<MembershipRequest>(validated);
    const ReplicaStatus status = node.replica.Status();
    if (const NodeProof* proof = this->access().node();
        proof != nullptr && !proof->is_for_administrator()) {
      if (status.raft.role != RaftRole::kLeader) {  // A follower's member list may be stale.
        return this->Refuse(CommandStatus::kNotLeader, RequestKind::kMembership);
      }
      if (const auto refusal = CheckAuthority(request, *proof, status.members)) {
        return this->Refuse(*refusal);
      }
    }
    if (RemovesLeader(request, status, node.id())) {
      return StepDown();
    }
    if (request.replaces != NodeId{} && status.raft.role == RaftRole::kLeader) {
      node.workers.Post([this, request] {
        this->node_.level.Raise();  // If that fails, the replica refuses the joint change.
        Change(request);
      });
      return;
    }
    if (request.kind != MembershipRequest::Kind::kAdd || status.raft.role != RaftRole::kLeader) {
      return Change(request);
    }
    const PeerReach own{.has_incoming = true, .advertised = node.peer_address, .address = {}};
    const auto reach_of = [&](NodeId id) { return id == node.id() ? own : node.peers.ReachOf(id); };
    const AddressConflict conflict = FindAddressConflict(request.member, status.members, reach_of);
    if (conflict.refusal) {
      return this->Refuse(*conflict.refusal);
    }
    if (conflict.lost != NodeId{}) {
      return Replace(conflict.lost, request);
    }
    Change(request);
  }

  // First removes the member that had the newcomer's address and lost its disk.
  void Replace(NodeId lost, const MembershipRequest& newcomer) {
    Log(LogLevel::kWarning, "replacing a member that lost its disk",
        {{"member", std::to_string(lost.value)}, {"peers", newcomer.member.peer_address}});
    this->node_.replica.ChangeMembership(
        {.kind = MembershipRequest::Kind::kRemove, .node = lost, .member = {}},
        [this, newcomer](const MembershipReply& reply) {
          reply_ = reply;
          this->Post([this, newcomer] {
            if (reply_.status == CommandStatus::kDone) {
              Change(newcomer);
            } else if (reply_.status == CommandStatus::kRefused) {  // Removal may succeed later.
              this->Refuse(Overloaded(reply_.reason, kRetryMs));
            } else {
              Complete();
            }
          });
        });
  }

  void Change(const MembershipRequest& request) {
    this->node_.replica.ChangeMembership(
        request, [this, replaces = request.replaces](const MembershipReply& reply) {
          reply_ = reply;
          const bool steps_down =
              reply.status == CommandStatus::kNotLeader && replaces == this->node_.id();
          this->Post([this, steps_down] { steps_down ? StepDown() : Complete(); });
        });
  }

  // The departing leader transfers leadership, then redirects the client.
  void StepDown() {
    TransferLeadership(this->node_, {}, [this](NodeId) {
      this->Post([this] { this->Refuse(CommandStatus::kNotLeader, RequestKind::kMembership); });
    });
  }

  void Complete() {
    const Replica& replica = this->node_.replica;
    if (reply_.status == CommandStatus::kNotLeader && IsJoinWithToken()) {
      return RedirectWithProof();
    }
    if (reply_.status != CommandStatus::kDone) {
      return this->Refuse(
          RpcErrorOf(reply_.status, RequestKind::kMembership, LeaderOf(replica), reply_.reason));
    }
    DescribeChange(replica, reply_.node, this->request_, this->response_);
    this->Succeed();
  }

  // Whether this is an AddMember call authenticated as a user rather than a node.
  bool IsJoinWithToken() const {
    return std::is_same_v<Request, v1::AddMemberRequest> && !this->access().user().empty() &&
           this->access().node() == nullptr;
  }

  // Returns a proof that the newcomer can send to the leader instead of its token.
  void RedirectWithProof() {
    this->node_.workers.Post([this] {
      const Result<std::string> proof =
          this->node_.proofs.Prove(this->request_, ProofFor::kAdministrator);
      RpcStatus status = StatusOf(RpcErrorOf(CommandStatus::kNotLeader, RequestKind::kMembership,
                                             LeaderOf(this->node_.replica)));
      if (proof) {
        status.trailers.emplace_back(kNodeProofMetadata, *proof);
      }
      this->End(status);
    });
  }

  MembershipReply reply_;
};

class TransferCall final
    : public TypedCall<v1::TransferLeadershipRequest, v1::TransferLeadershipResponse> {
 public:
  using TypedCall::TypedCall;

 private:
  void Begin() override {
    to_ = {request_.node_id()};
    const ReplicaStatus status = node_.replica.Status();
    if (status.raft.role != RaftRole::kLeader) {
      return Refuse(CommandStatus::kNotLeader, RequestKind::kMembership);
    }
    if (const auto refusal = Check(status)) {
      return Refuse(*refusal);
    }
    if (to_ == node_.id()) {
      return Complete(to_);
    }
    TransferLeadership(node_, to_,
                       [this](NodeId leader) { Post([this, leader] { Complete(leader); }); });
  }

  // Raft silently ignores a transfer to a node that cannot lead.
  std::optional<RpcError> Check(const ReplicaStatus& status) const {
    const auto may_lead = [this](const MemberStatus& member) {
      return !member.is_learner && (to_.value == 0 ? member.id != node_.id() : member.id == to_);
    };
    if (std::ranges::any_of(status.members, may_lead)) {
      return std::nullopt;
    }
    return RpcErrorOf(CommandStatus::kRefused, RequestKind::kMembership, {},
                      to_.value == 0 ? "there is no other voter: add and promote one first"
                                     : "node " + std::to_string(to_.value) +
                                           " is not a voter: choose one from the cluster status");
  }

  void Complete(NodeId leader) {
    if (leader.value == 0) {
      return Refuse({.code = RpcCode::kUnavailable,
                     .text = "leadership transfer timed out after " +
                             std::to_string(kTransferMax.count()) +
                             " s; check that the members are active and caught up, then retry"});
    }
    response_.set_leader_id(leader.value);
    Succeed();
  }

  NodeId to_;
};

void DescribeNode(const ServiceContext& node, const NodeFacts& facts,
                  v1::GetStatusResponse& response) {
  const ReplicaStatus status = node.replica.Status();
  const Identity& identity = node.replica.identity();
  response.set_cluster_id(identity.cluster);
  response.set_node_id(identity.node.value);
  response.set_role(RoleOf(status, identity.node));
  response.set_term(status.raft.hard.term.value);
  response.set_leader_id(status.raft.leader.value);
  if (const MemberStatus* leader = FindMember(status, status.raft.leader)) {
    response.set_leader_address(leader->member.client_address);
  }
  response.set_commit_index(status.raft.hard.commit.value);
  response.set_applied_index(status.applied.value);
  response.set_durable_index(status.durable.value);
  for (const MemberStatus& member : status.members) {
    DescribeMember(member, status, *response.add_members());
  }
  if (status.failure) {
    response.set_failure(status.failure->Describe());
  }
  response.set_version(facts.version);
  response.set_durability(facts.durability);
  const auto uptime =
      std::chrono::duration_cast<std::chrono::milliseconds>(node.clock.Now() - facts.started);
  response.set_uptime_ms(static_cast<std::uint64_t>(uptime.count()));
  response.set_directory_id(FormatId(identity.directory));
  response.set_peer_address(node.peer_address);
  response.set_supported_level(kClusterLevel);
  if (!node.availability.claimed_by().empty()) {
    response.set_failure(Claimed(node.availability.claimed_by()).text);
  }
}

}  // namespace

void AddClusterService(MethodMap& methods, const ServiceContext& node, const NodeFacts& facts) {
  using StatusCall = TaskCall<v1::GetStatusRequest, v1::GetStatusResponse>;
  using AddCall = ChangeCall<v1::AddMemberRequest, v1::AddMemberResponse>;
  using PromoteCall = ChangeCall<v1::PromoteMemberRequest, v1::PromoteMemberResponse>;
  using RemoveCall = ChangeCall<v1::RemoveMemberRequest, v1::RemoveMemberResponse>;
  const StatusCall::Task describe = [&node, facts](const auto&, auto& response) {
    DescribeNode(node, facts, response);
    return std::optional<RpcError>();
  };
  AddMethod<StatusCall>(methods, node, Method::kGetStatus, StatusCall::Length::kShort, describe);
  AddMethod<AddCall>(methods, node, Method::kAddMember);
  AddMethod<PromoteCall>(methods, node, Method::kPromoteMember);
  AddMethod<RemoveCall>(methods, node, Method::kRemoveMember);
  AddMethod<TransferCall>(methods, node, Method::kTransferLeadership);
}

}  // namespace firn::server
