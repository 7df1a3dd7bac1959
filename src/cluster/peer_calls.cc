// SPDX-License-Identifier: Apache-2.0
#include "cluster/peer_calls.h"

#include <chrono>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/mutex.h"
#include "cluster/cluster_client.h"
#include "cluster/member/blocking_replica.h"
#include "cluster/member/status_queries.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {
namespace {

using ChangeKind = MembershipRequest::Kind;
using ChangeCallback = std::function<void(const MembershipReply&)>;

constexpr std::chrono::seconds kPeerProbeTimeout{1};
constexpr std::chrono::seconds kPeerChangeTimeout{4};
constexpr std::chrono::seconds kChangeMax{7};  // For all attempts.
// A new leader needs a moment to hear from every member, and to raise the cluster level.
constexpr std::chrono::seconds kSettlingTime{1};
constexpr std::chrono::milliseconds kChangeRetry{25};

std::string EncodeRequest(const PeerRequest& request) {
  std::string out;
  PutVarint(out, request.caller.cluster);
  PutVarint(out, request.caller.node.value);
  PutVarint(out, request.caller.directory);
  if (request.change) {
    PutLittle(out, static_cast<std::uint8_t>(request.change->kind));
    PutVarint(out, request.change->node.value);
    PutString(out, firn::Encode(request.change->member));
  }
  return out;
}

Result<PeerRequest> DecodePeerRequest(std::string_view bytes) {
  Decoder in(bytes);
  PeerRequest request{.caller = {in.Varint(), {in.Varint()}, in.Varint()}};
  if (in.ok() && !in.done()) {
    MembershipRequest& change = request.change.emplace();
    change.kind = static_cast<ChangeKind>(in.Little<std::uint8_t>());
    change.node = {in.Varint()};
    FIRN_TRY_ASSIGN(change.member, DecodeMember(in.String()));
  }
  if (!in.ok() || !in.done()) {
    return MalformedMessage("peer request", bytes);
  }
  return request;
}

// Ignores trailing bytes, so that later releases can add fields.
Result<PeerReply> DecodePeerReply(std::string_view bytes) {
  Decoder in(bytes);
  PeerReply reply{in.Varint(), {in.Varint()}, in.Varint(), {in.Varint()}, {in.Varint()}};
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    const NodeId id{in.Varint()};
    FIRN_TRY_ASSIGN(reply.members[id], DecodeMember(in.String()));
  }
  reply.change.status = static_cast<CommandStatus>(in.Little<std::uint8_t>());
  reply.change.node = {in.Varint()};
  reply.change.reason = in.String();
  reply.change.error = static_cast<MembershipError>(in.Little<std::uint8_t>());
  reply.settings_hash = in.Varint();
  reply.defers_to = in.String();
  if (in.ok() && !in.done() && in.Little<std::uint8_t>() != 0) {
    reply.origin = {in.Varint(), in.Varint(), in.Varint(), in.Varint()};
  }
  if (in.ok() && !in.done()) {
    reply.summary = in.String();
  }
  if (!in.ok()) {
    return MalformedMessage("peer reply", bytes);
  }
  return reply;
}

PeerReply ViewOf(const Identity& self, const ReplicaStatus& status) {
  PeerReply view{.cluster = self.cluster,
                 .node = self.node,
                 .leader = status.raft.leader,
                 .applied = status.applied};
  for (const MemberStatus& member : status.members) {
    view.members[member.id] = member.member;
  }
  return view;
}

// A member is still reached at its old address after an update to one where it does not listen yet.
std::string CurrentAddress(const PeerTransport& peers, const MemberStatus& member) {
  const std::string connected = peers.ReachOf(member.id).address;
  return connected.empty() ? member.member.peer_address : connected;
}

Result<PeerReply> AskAt(const std::string& address, const net::TlsFiles& tls,
                        const PeerRequest& request) {
  FIRN_TRY_ASSIGN(const std::string reply,
                  CallPeer(address, tls, EncodeRequest(request),
                           request.change ? kPeerChangeTimeout : kPeerProbeTimeout));
  return DecodePeerReply(reply);
}

// A connected member is called the way it was dialled.
Result<PeerReply> AskMember(const LocalNode& node, const MemberStatus& member,
                            const PeerRequest& request) {
  const PeerReach reach = node.peers->ReachOf(member.id);
  if (reach.address.empty()) {
    return AskPeer(node.config, member.member.peer_address, request);
  }
  return AskAt(reach.address, reach.has_tls ? node.config.peer_tls : net::TlsFiles(), request);
}

Result<void> CheckResponder(const LocalNode& node, const MemberStatus& member,
                            const PeerReply& reply, const std::string& address) {
  if (reply.cluster != node.replica->identity().cluster || reply.node != member.id) {
    return Error{ErrorCode::kNotFound, address + " now belongs to another node"};
  }
  return {};
}

// A node outside the cluster may only take the place that its certificate names. Members check
// their clients' permissions themselves, as they do for forwarded writes.
std::optional<MembershipReply> CheckCaller(const PeerCall& call, const Identity& identity,
                                           const MembershipRequest& change,
                                           const ReplicaStatus& status,
                                           const PeerTransport& peers) {
  const MemberStatus* caller = FindMember(status, identity.node);
  const std::string label = NodeLabel(identity.node);
  if (caller == nullptr) {
    return MembershipReply{
        CommandStatus::kRefused, {}, label + " is not a member", MembershipError::kNotFound};
  }
  const std::string directory = FormatId(identity.directory);
  const bool is_itself = change.node == caller->id && change.member.directory == directory;
  const bool is_allowed =
      change.kind == ChangeKind::kStart
          ? is_itself
          : caller->member.directory == directory && (change.kind != ChangeKind::kAdd || is_itself);
  if (is_allowed && call.is_from(caller->id, CurrentAddress(peers, *caller))) {
    return std::nullopt;
  }
  return MembershipReply{
      CommandStatus::kRefused,
      {},
      "permission denied: this requires the peer certificate and the data directory of " + label +
          " at " + caller->member.peer_address};
}

// The read keeps a new or deposed leader from deciding by an outdated member list.
void ChangeAsLeader(Replica& replica, const MembershipRequest& request,
                    const ChangeCallback& done) {
  replica.Read([&replica, request, done](CommandStatus status) {
    status == CommandStatus::kDone ? replica.ChangeMembership(request, done)
                                   : done({CommandStatus::kNotLeader});
  });
}

MembershipReply ChangeHere(const LocalNode& node, const MembershipRequest& request) {
  struct Pending {
    Mutex mutex;
    ConditionVariable completed;
    std::optional<MembershipReply> reply;
  };
  const auto pending = std::make_shared<Pending>();
  ChangeAsLeader(*node.replica, request, [pending](const MembershipReply& reply) {
    MutexLock lock(pending->mutex);
    pending->reply = reply;
    pending->completed.NotifyAll();
  });
  MutexLock lock(pending->mutex);
  node.scheduler.WaitFor(pending->mutex, pending->completed, kPeerChangeTimeout,
                         [&] { return pending->reply.has_value(); });
  return pending->reply.value_or(MembershipReply{CommandStatus::kUnknown});
}

// For a leader that may run an older release, which does not classify its refusals.
MembershipReply ChangeOverClientPort(const LocalNode& node, const MembershipRequest& request,
                                     const ReplicaStatus& status) {
  std::vector<std::string> endpoints;
  endpoints.reserve(status.members.size());
  for (const MemberStatus& other : status.members) {
    endpoints.push_back(other.member.client_address);
  }
  std::erase(endpoints, "");
  const auto cluster = ClusterClient::Make(node, endpoints, ProofFor::kAdministrator);
  if (!cluster) {
    return {CommandStatus::kRefused, request.node, cluster.error().context};
  }
  const bool removes = request.kind == ChangeKind::kRemove;
  const Result<void> changed =
      removes ? cluster->RemoveMember(request.node) : cluster->PromoteMember(request.node, false);
  if (changed || changed.error().code == ErrorCode::kClosed) {
    return {changed ? CommandStatus::kDone : CommandStatus::kUnknown, request.node};
  }
  return {CommandStatus::kRefused, request.node, changed.error().context,
          removes ? MembershipError::kLastVoter : MembershipError::kNotCaughtUp};
}

MembershipReply TryChange(const LocalNode& node, const MembershipRequest& request) {
  const ReplicaStatus status = node.replica->Status();
  const MemberStatus* leader = FindMember(status, status.raft.leader);
  if (leader == nullptr) {
    return {CommandStatus::kNotLeader};
  }
  const bool may_be_mixed = node.replica->cluster_level() < kLevelOfPeerUrls;
  if (may_be_mixed && request.kind >= ChangeKind::kAnnounce) {
    return {CommandStatus::kRefused, request.node,
            "a member is down or runs an older release: start, upgrade or remove it first"};
  }
  if (leader->id == node.replica->identity().node) {
    return ChangeHere(node, request);
  }
  if (may_be_mixed && leader->member.peer_urls.empty() && request.kind != ChangeKind::kAdd) {
    return ChangeOverClientPort(node, request, status);
  }
  const auto reply = AskMember(node, *leader, {node.replica->identity(), request});
  return reply ? reply->change : MembershipReply{CommandStatus::kUnknown};
}

}  // namespace

std::string Encode(const PeerReply& reply) {
  std::string out;
  for (const std::uint64_t number : {reply.cluster, reply.node.value, reply.supported_level,
                                     reply.leader.value, reply.applied.value}) {
    PutVarint(out, number);
  }
  PutVarint(out, reply.members.size());
  for (const auto& [id, member] : reply.members) {
    PutVarint(out, id.value);
    PutString(out, firn::Encode(member));
  }
  PutLittle(out, static_cast<std::uint8_t>(reply.change.status));
  PutVarint(out, reply.change.node.value);
  PutString(out, reply.change.reason);
  PutLittle(out, static_cast<std::uint8_t>(reply.change.error));
  PutVarint(out, reply.settings_hash);
  PutString(out, reply.defers_to);
  out.push_back(reply.origin ? '\1' : '\0');
  if (const auto& origin = reply.origin) {
    for (const std::uint64_t number :
         {origin->cluster, origin->applied, origin->last_write, origin->revision}) {
      PutVarint(out, number);
    }
  }
  PutString(out, reply.summary);
  return out;
}

std::string PeerAddressesOf(const Member& member) {
  std::string addresses = member.peer_address;
  for (const std::string& address : AddressesOfUrls(member.peer_urls)) {
    addresses += address == member.peer_address ? "" : "," + address;
  }
  return addresses;
}

Result<PeerReply> AskPeer(const ClusterSettings& config, const std::string& addresses,
                          const PeerRequest& request) {
  std::string failures;
  for (const std::string& address : SplitAddresses(addresses)) {
    Result<PeerReply> reply =
        AskAt(address, config.peer_port_has_tls ? config.peer_tls : net::TlsFiles(), request);
    if (reply) {
      return reply;
    }
    failures += (failures.empty() ? "" : "; ") + reply.error().context;
  }
  return Error{ErrorCode::kIo, failures.empty() ? "the member has no peer address" : failures};
}

bool AnswerPeerCall(Replica& replica, const PeerTransport& peers, const PeerReplyExtras& extras,
                    const PeerCall& call) {
  const Result<PeerRequest> decoded = DecodePeerRequest(call.request);
  if (!decoded) {
    return false;
  }
  const PeerRequest& request = *decoded;
  const ReplicaStatus status = replica.Status();
  const auto finish = [before = ViewOf(replica.identity(), status), origin = extras.origin,
                       summary = extras.summary(),
                       send = call.reply](const MembershipReply& outcome) {
    PeerReply reply = before;
    reply.change = outcome;
    reply.origin = origin;
    reply.summary = summary;
    send(Encode(reply));
  };
  if (!request.change || status.raft.role != RaftRole::kLeader ||
      request.caller.cluster != replica.identity().cluster) {
    finish({CommandStatus::kNotLeader});
  } else if (const auto refusal =
                 CheckCaller(call, request.caller, *request.change, status, peers)) {
    finish(*refusal);
  } else {
    ChangeAsLeader(replica, *request.change, finish);
  }
  return true;
}

Result<PeerReply> ProbeMember(const LocalNode& node, const MemberStatus& member) {
  const bool by_peer_port = node.uses_peer_urls() || !member.member.peer_urls.empty();
  const std::string address =
      by_peer_port ? CurrentAddress(*node.peers, member) : member.member.client_address;
  PeerReply view;
  if (by_peer_port) {
    FIRN_TRY_ASSIGN(view, AskMember(node, member, {}));
  } else {
    FIRN_TRY_ASSIGN(const auto cluster, ClusterClient::Make(node, {address}));
    FIRN_TRY_ASSIGN(const auto status, cluster.Probe(address));
    view = {status.cluster_id(),
            {status.node_id()},
            status.supported_level(),
            {status.leader_id()},
            {status.applied_index()}};
    for (const v1::Member& other : status.members()) {
      view.members[{other.node_id()}] = {other.directory_id(), other.peer_address(),
                                         other.client_address()};
    }
  }
  FIRN_TRY(CheckResponder(node, member, view, address));
  return view;
}

Result<std::uint64_t> ProbeLevel(const LocalNode& node, const MemberStatus& member) {
  FIRN_TRY_ASSIGN(const PeerReply view, ProbeMember(node, member));
  return view.supported_level;
}

Result<PeerReply> SurveyMember(const LocalNode& node, const MemberStatus& member) {
  FIRN_TRY_ASSIGN(PeerReply reply, AskMember(node, member, {}));
  FIRN_TRY(CheckResponder(node, member, reply, member.member.peer_address));
  return reply;
}

MembershipReply ChangeAtLeader(LocalNode node, const MembershipRequest& request) {
  const Clock& clock = node.scheduler.clock();
  const std::chrono::nanoseconds start = clock.Now();
  node.is_stopping = [&clock, start, is_stopping = node.is_stopping] {
    return is_stopping() || clock.Now() >= start + kChangeMax;
  };
  for (bool may_be_applied = false;; node.scheduler.Pause(kChangeRetry)) {
    MembershipReply reply = TryChange(node, request);
    if (reply.status == CommandStatus::kDone) {
      if (request.kind != ChangeKind::kRemove || request.node != node.replica->identity().node) {
        BlockingReplica{*node.replica, node.scheduler, kSettlingTime}.CatchUp();
      }
      return reply;
    }
    may_be_applied = may_be_applied || reply.status == CommandStatus::kUnknown;
    const bool may_pass =
        (reply.error == MembershipError::kUnhealthy || reply.error == MembershipError::kOther) &&
        clock.Now() < start + kSettlingTime;
    if (node.is_stopping() || (reply.status == CommandStatus::kRefused && !may_pass)) {
      // An earlier attempt whose reply was lost may be the cause of a refusal.
      return may_be_applied ? MembershipReply{CommandStatus::kUnknown} : reply;
    }
  }
}

}  // namespace firn::cluster
