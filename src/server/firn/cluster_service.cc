// SPDX-License-Identifier: Apache-2.0
#include "server/firn/cluster_service.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <variant>

#include "base/printable.h"
#include "base/utf8.h"
#include "cluster/member/node_proof.h"
#include "cluster/member/status_queries.h"
#include "cluster/membership/membership_runner.h"
#include "firn/v1/cluster.pb.h"
#include "replica/archive/member_archive.h"
#include "server/firn/member_authority.h"
#include "server/firn/operator_validation.h"
#include "server/member/replica_failure.h"
#include "server/service/handlers.h"
#include "server/status/clock_diagnosis.h"

namespace firn::server {
namespace {

// Raft aborts a transfer that has not completed within a few election timeouts.
constexpr std::chrono::seconds kTransferMax{5};
constexpr std::uint64_t kRetryMs = 1'000;

v1::Role RoleOf(const ReplicaStatus& status, NodeId self) {
  const MemberStatus* member = cluster::FindMember(status, self);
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

// The status may not reflect the change yet.
void DescribeAddition(const Replica& replica, NodeId added, const v1::AddMemberRequest& request,
                      v1::AddMemberResponse& response) {
  const ReplicaStatus status = replica.Status();
  response.set_cluster_id(replica.identity().cluster);
  response.set_node_id(added.value);
  for (const MemberStatus& member : status.members) {
    DescribeMember(member, status, *response.add_members());
  }
  if (cluster::FindMember(status, added) == nullptr) {
    v1::Member& member = *response.add_members();
    member.set_node_id(added.value);
    member.set_is_learner(true);
    member.set_peer_address(request.peer_address());
    member.set_client_address(request.client_address());
    member.set_directory_id(request.directory_id());
  }
}

// Transfers leadership to `to`, or to any voter if it is 0. Passes `done` the new leader, or 0 on
// timeout.
void TransferLeadership(ClusterService& service, NodeId to,
                        const std::function<void(NodeId)>& done) {
  const auto has_moved = [to, self = service.replica.identity().node](const ReplicaStatus& now) {
    const NodeId leader = now.raft.leader;
    return leader.value != 0 && leader != self && (to.value == 0 || leader == to);
  };
  const auto report = [done](bool holds, const ReplicaStatus& now) {
    done(holds ? now.raft.leader : NodeId{});
  };
  service.status_watch.Await({.holds = has_moved, .limit = kTransferMax, .done = report});
  service.replica.TransferLeadership(to);
}

// A call that changes the membership.
struct MemberChange {
  ClusterService& service;
  CallContext& call;
  // Fills in the response, given the affected node.
  std::function<void(NodeId)> describe = [](NodeId) {};
  const v1::AddMemberRequest* join = nullptr;  // Set for AddMember.
};

rpc::RpcStatus NotLeaderStatus(const Replica& replica) {
  return StatusOfFailure(CommandStatus::kNotLeader, RequestKind::kMembership, replica);
}

// Returns a proof that the newcomer can send to the leader instead of its token.
void RedirectWithProof(const MemberChange& change) {
  change.service.workers.Submit([change] {
    const Result<std::string> proof =
        change.service.proofs.Prove(*change.join, cluster::ProofFor::kAdministrator);
    rpc::RpcStatus status = NotLeaderStatus(change.service.replica);
    if (proof) {
      status.trailers.emplace_back(cluster::kNodeProofMetadata, *proof);
    }
    change.call.End(status);
  });
}

void CompleteChange(const MemberChange& change, const MembershipReply& reply) {
  const Access& access = change.call.access();
  const bool is_join_with_token =
      change.join != nullptr && !access.user().empty() && access.node() == nullptr;
  if (reply.status == CommandStatus::kNotLeader && is_join_with_token) {
    return RedirectWithProof(change);
  }
  if (reply.status == CommandStatus::kOverloaded && reply.error == MembershipError::kUrlsInUse) {
    return change.call.End(StatusOf(Overloaded(rpc::Cause::kBusy, reply.reason, kRetryMs)));
  }
  if (reply.status != CommandStatus::kDone) {
    return change.call.End(StatusOfFailure(reply.status, RequestKind::kMembership,
                                           change.service.replica, reply.reason));
  }
  change.describe(reply.node);
  change.call.End({});
}

void ProposeChange(const MemberChange& change, const MembershipRequest& request) {
  change.service.membership.Change(request, [change](const MembershipReply& reply) {
    change.call.Post([change, reply] { CompleteChange(change, reply); });
  });
}

void BeginChange(const MemberChange& change, const MembershipOrError& validated) {
  const ClusterService& service = change.service;
  CallContext& call = change.call;
  if (const auto* refusal = std::get_if<RpcError>(&validated)) {
    return call.End(StatusOf(*refusal));
  }
  if (!service.availability.is_open()) {
    return call.End(StatusOf(service.availability.WhyClosed()));
  }
  const auto& request = std::get<MembershipRequest>(validated);
  const ReplicaStatus status = service.replica.Status();
  const bool is_leader = status.raft.role == RaftRole::kLeader;
  if (const cluster::NodeProof* proof = call.access().node();
      proof != nullptr && !proof->is_for_administrator()) {
    if (!is_leader) {  // A follower's member list may be stale.
      return call.End(NotLeaderStatus(service.replica));
    }
    if (const auto refusal = CheckAuthority(request, *proof, status.members)) {
      return call.End(StatusOf(*refusal));
    }
  }
  ProposeChange(change, request);
}

void AnswerAddMember(ClusterService& service, CallContext& call,
                     const v1::AddMemberRequest& request, v1::AddMemberResponse& response) {
  const auto describe = [&service, &request, &response](NodeId added) {
    DescribeAddition(service.replica, added, request, response);
  };
  BeginChange({service, call, describe, &request}, Validate(request, service.limits));
}

void AnswerPromoteMember(ClusterService& service, CallContext& call,
                         const v1::PromoteMemberRequest& request,
                         v1::PromoteMemberResponse& response) {
  response.set_replaced(request.replaces());
  BeginChange({service, call}, Validate(request));
}

void AnswerRemoveMember(ClusterService& service, CallContext& call,
                        const v1::RemoveMemberRequest& request, v1::RemoveMemberResponse&) {
  BeginChange({service, call}, Validate(request));
}

// Raft silently ignores a transfer to a node that cannot lead.
std::optional<RpcError> CheckTransfer(const ReplicaStatus& status, NodeId self, NodeId to) {
  const auto may_lead = [self, to](const MemberStatus& member) {
    return !member.is_learner && (to.value == 0 ? member.id != self : member.id == to);
  };
  if (std::ranges::any_of(status.members, may_lead)) {
    return std::nullopt;
  }
  return RpcErrorOf(CommandStatus::kRefused, RequestKind::kMembership, {},
                    to.value == 0 ? "there is no other voter: add and promote one first"
                                  : "node " + std::to_string(to.value) +
                                        " is not a voter: choose one from the cluster status");
}

void AnswerTransferLeadership(ClusterService& service, CallContext& call,
                              const v1::TransferLeadershipRequest& request,
                              v1::TransferLeadershipResponse& response) {
  const NodeId self = service.replica.identity().node;
  const NodeId to{request.node_id()};
  const ReplicaStatus status = service.replica.Status();
  if (status.raft.role != RaftRole::kLeader) {
    return call.End(NotLeaderStatus(service.replica));
  }
  if (const auto refusal = CheckTransfer(status, self, to)) {
    return call.End(StatusOf(*refusal));
  }
  const auto complete = [&call, &response](NodeId leader) {
    if (leader.value == 0) {
      return call.End(rpc::Interrupted(
          rpc::RpcCode::kUnavailable, rpc::Cause::kUnconfirmed,
          "leadership transfer timed out after " + std::to_string(kTransferMax.count()) +
              " s; check that the members are active and caught up, then retry"));
    }
    response.set_leader_id(leader.value);
    call.End({});
  };
  if (to == self) {
    return complete(to);
  }
  TransferLeadership(service, to, [&call, complete](NodeId leader) {
    call.Post([complete, leader] { complete(leader); });
  });
}

Audience AudienceOf(const AccessControl& control, const Credentials& caller) {
  const Result<Access> access = control.Identify(caller);
  if (!access || access->IsKnown() != Access::Denial::kNone) {
    return Audience::kAnonymous;
  }
  return access->MayAdminister() == Access::Denial::kNone ? Audience::kAdministrator
                                                          : Audience::kUser;
}

// A client could not parse a response with text that is not UTF-8, as a path may be.
std::string AsUtf8(const std::string& text) {
  for (std::size_t at = 0; at < text.size();) {
    if (!TakeCodePoint(text, at)) {
      return Printable(text, text.size());
    }
  }
  return text;
}

void DescribeArchive(const ClusterService& service, Audience audience,
                     v1::GetStatusResponse& response) {
  v1::Archive& described = *response.mutable_archive();
  MemberArchiveStatus archive =
      service.facts.archive->StatusOf(*service.replica.engine(), service.replica.Status());
  if (audience == Audience::kAnonymous) {
    archive.Conceal();
  }
  for (const std::string& sentence : archive.DescribeBorrowing()) {
    response.add_warnings(sentence);
  }
  const ArchiveStatus& progress = archive.health.status;
  described.set_url(archive.url);
  described.set_name(archive.name);
  described.set_lag_ms(static_cast<std::uint64_t>(progress.lag.count()));
  described.set_error(progress.error ? progress.error->context : "");
  described.set_is_stopped(progress.is_stopped);
  described.set_local_bytes(progress.local_bytes);
  described.set_cold_bytes(progress.cold_bytes);
  for (const auto& [duty, error] : archive.health.failures) {
    v1::ArchiveFailure& failure = *described.add_failures();
    failure.set_duty(std::string(Describe(duty)));
    failure.set_error(error.context);
  }
  described.set_is_proved(archive.health.proof_age.has_value());
  described.set_proof_age_ms(
      archive.health.proof_age ? static_cast<std::uint64_t>(archive.health.proof_age->count()) : 0);
  described.set_gaps(progress.gaps);
  described.set_last_gap(archive.health.last_gap);
  described.set_losses(archive.health.losses);
}

void DescribeNode(const ClusterService& service, v1::GetStatusResponse& response) {
  const ReplicaStatus status = service.replica.Status();
  const Identity& identity = service.replica.identity();
  response.set_cluster_id(identity.cluster);
  response.set_node_id(identity.node.value);
  response.set_role(RoleOf(status, identity.node));
  response.set_term(status.raft.hard.term.value);
  response.set_leader_id(status.raft.leader.value);
  if (const MemberStatus* leader = cluster::FindMember(status, status.raft.leader)) {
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
  } else {
    response.set_write_problem(std::string(WhyWritesFail(status)));
  }
  response.set_version(service.facts.version);
  response.set_durability(service.facts.durability);
  const auto uptime = std::chrono::duration_cast<std::chrono::milliseconds>(service.clock.Now() -
                                                                            service.facts.started);
  response.set_uptime_ms(static_cast<std::uint64_t>(uptime.count()));
  response.set_directory_id(FormatId(identity.directory));
  response.set_peer_address(service.facts.peer_address);
  response.set_supported_level(kClusterLevel);
  response.set_origin_id(service.replica.origin());
  response.mutable_cluster_level()->set_level(service.replica.cluster_level());
  for (const std::string& url : service.facts.etcd_urls) {
    response.add_etcd_urls(url);
  }
  if (const cluster::PeerReply view = service.membership.View(); view.may_be_second) {
    response.mutable_bootstrap()->set_provisional_list(view.provisional_list);
    response.mutable_bootstrap()->set_may_be_second(true);
  }
  for (const std::string& warning : service.membership.Warnings()) {
    response.add_warnings(warning);
  }
  for (const HealthProblem& problem : DiagnoseClocks(status.clock)) {
    response.add_warnings(problem.reason + ": " + problem.next_step);
  }
  if (!service.availability.claimed_by().empty()) {
    response.set_failure(Claimed(service.availability.claimed_by()).text);
  }
}

void AnswerGetStatus(ClusterService& service, CallContext& call,
                     const v1::GetStatusRequest& request, v1::GetStatusResponse& response) {
  service.workers.Submit([&service, &call, &request, &response] {
    if (const Credentials& caller = call.GetCredentials();
        !service.access.is_on() && caller.is_trusted && caller.certificate_name.empty()) {
      for (const std::string& url : service.facts.loopback_etcd_urls) {
        response.add_etcd_urls(url);
      }
    }
    DescribeNode(service, response);
    if (service.facts.archive) {
      DescribeArchive(service, AudienceOf(service.access, call.GetCredentials()), response);
    }
    if (request.with_problems()) {
      DescribeProblems(service.facts.problems(AudienceOf(service.access, call.GetCredentials())),
                       *response.mutable_problem_list());
    }
    call.End({.trailers = service.key_mark.StatusTrailers()});
  });
}

}  // namespace

void DescribeProblems(const std::vector<HealthProblem>& problems, v1::ProblemList& described) {
  for (const HealthProblem& problem : problems) {
    const ProblemRow row = DescribeProblem(problem.kind);
    v1::Problem& added = *described.add_problems();
    added.set_name(std::string(row.name));
    added.set_severity(std::string(row.severity));
    added.set_reason(AsUtf8(problem.reason));
    added.set_next_step(AsUtf8(problem.next_step));
  }
}

std::span<const Method> ClusterService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = kGetStatusPath,
       .rule = Everybody(),  // Clients and members use it to find the leader.
       .handler = Unary<AnswerGetStatus>()},
      {.path = kAddMemberPath,
       .rule = AdministratorOrMember(),
       .handler = Unary<AnswerAddMember>()},
      {.path = "/firn.v1.ClusterService/PromoteMember",
       .rule = AdministratorOrMember(),
       .handler = Unary<AnswerPromoteMember>()},
      {.path = "/firn.v1.ClusterService/RemoveMember",
       .rule = AdministratorOrMember(),
       .handler = Unary<AnswerRemoveMember>()},
      {.path = "/firn.v1.ClusterService/TransferLeadership",
       .rule = Administrator(),
       .handler = Unary<AnswerTransferLeadership>()},
  };
  return kMethods;
}

}  // namespace firn::server
