// SPDX-License-Identifier: Apache-2.0
#include "cluster/bootstrap.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/hash.h"
#include "base/mutex.h"
#include "cluster/claims.h"
#include "cluster/cluster_client.h"
#include "cluster/founding_rules.h"
#include "cluster/initial_members.h"
#include "cluster/join_file.h"
#include "cluster/peer_calls.h"
#include "cluster/takeover/etcd_directory.h"
#include "cluster/takeover/member_folder.h"
#include "cluster/takeover_founder.h"
#include "firn/v1/cluster.pb.h"
#include "net/log.h"
#include "replica/node/node_directory.h"
#include "replica/types/identity.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

constexpr NodeId kFirstNode{1};
// Every cluster's log starts here, as if an earlier entry had created the membership.
constexpr LogIndex kFirstIndex{1};
constexpr Term kFirstTerm{1};
// How long the first listed node waits for unreachable nodes before founding without them.
constexpr std::chrono::milliseconds kDiscoveryTimeout{5'000};
constexpr std::chrono::milliseconds kPeerProbeInterval{50};
// These bits of an initial cluster's id come from its token. The others are random.
constexpr std::uint64_t kTokenBits = 0xFFFF;

// "a:7101 is unreachable, b:7101 is also waiting"
std::string Describe(const std::vector<ProbeResult>& probes) {
  std::string text;
  for (const ProbeResult& other : probes) {
    const char* what = other.kind == ProbeResult::Kind::kUnreachable ? " is unreachable"
                       : other.kind == ProbeResult::Kind::kSelf      ? " is this node"
                                                                     : " is also waiting";
    text += (text.empty() ? "" : ", ") + other.address + what;
    text += other.error.empty() ? "" : " (" + other.error + ")";
  }
  return text;
}

class Bootstrapper {
 public:
  explicit Bootstrapper(const BootstrapOptions& setup) : setup_(setup) {}

  Result<BootstrapResult> Run();

 private:
  Result<BootstrapResult> CreateCluster(std::uint64_t directory);
  Result<BootstrapResult> CreateUnlessClaimed(std::uint64_t directory);
  // Returns a member that dials this node's peer address. A new cluster has none.
  Result<std::string> FindFormerPeer(std::uint64_t directory);
  // Rejects requests until stopped, because another cluster considers this node a member.
  Error RejectUntilStopped(const std::string& caller);

  Result<BootstrapResult> Discover(const std::string& join_list);
  std::vector<ProbeResult> ProbeAll(const ClusterClient& others);
  Result<BootstrapResult> Join(const ClusterClient& members, std::uint64_t cluster);
  Result<void> StartPreJoinService(const std::string& why);

  // With --initial-cluster.
  Result<BootstrapResult> RunWithPeerUrls(const std::optional<JoinAttempt>& earlier);
  Result<BootstrapResult> DiscoverPeers();
  Result<std::unique_ptr<PeerTransport>> AnswerProbes();
  Result<void> Defer(const std::string& name);
  // kBusy means that a later attempt may succeed.
  Result<BootstrapResult> TakePlace(const PeerReply& seen, std::string address);

  const BootstrapOptions& setup_;
  const ClusterSettings& config_ = setup_.local.config;
  Scheduler& scheduler_ = setup_.local.scheduler;
  JoinAttempt attempt_;
  Mutex deferral_mutex_;  // The peer port reads attempt_.defers_to.
  std::vector<std::string> list_;
  std::optional<InitialMembers> initial_;
  const EtcdDirectory* const etcd_ = config_.etcd_directory.get();
  const std::uint64_t token_hash_ = Hash64(config_.initial_cluster_token);
  bool serves_probes_ = false;
};

Result<BootstrapResult> Bootstrapper::Run() {
  Result<Identity> known = IdentifyNode(setup_.node);
  if (known) {
    return BootstrapResult{.identity = *known, .start_kind = StartKind::kRestarted};
  }
  if (known.error().code != ErrorCode::kNotFound) {
    return known.error();
  }
  FIRN_TRY_ASSIGN(const std::optional<JoinAttempt> attempt, ReadJoinFile(config_.data));
  if (setup_.local.uses_peer_urls()) {
    return RunWithPeerUrls(attempt);
  }
  const std::uint64_t directory = attempt ? attempt->directory : NewId();
  if (config_.join.empty() && !attempt) {
    return CreateUnlessClaimed(directory);
  }
  if (config_.join.empty() && attempt->has_peer_urls()) {
    return Error{ErrorCode::kInvalidArgument,
                 config_.data + " has begun to join a cluster: restart with --initial-cluster " +
                     attempt->join_list};
  }
  attempt_ = {.directory = directory,
              .join_list = config_.join.empty() ? attempt->join_list : config_.join,
              .client_address = setup_.advertised.client,
              .peer_address = setup_.advertised.peer};
  if (attempt_ != attempt) {  // Persist it before contacting any node.
    FIRN_TRY(WriteJoinFile(config_.data, attempt_));
  }
  return Discover(attempt_.join_list);
}

Result<std::string> Bootstrapper::FindFormerPeer(std::uint64_t directory) {
  if (config_.peer_listen.ends_with(":0")) {
    return std::string();
  }
  PeerTransportConfig peer_config = setup_.peer_config;
  peer_config.identity = {
      .cluster = initial_ ? 0 : NewId(), .node = kFirstNode, .directory = directory};
  return ListenForCallers(setup_.local, std::move(peer_config),
                          list_.empty() ? kShortListen : kLongListen);
}

Result<BootstrapResult> Bootstrapper::CreateUnlessClaimed(std::uint64_t directory) {
  if (etcd_ != nullptr && etcd_->is_restored) {  // Members of the lost cluster may still run.
    return CreateCluster(directory);
  }
  FIRN_TRY_ASSIGN(const std::string caller, FindFormerPeer(directory));
  return caller.empty() ? CreateCluster(directory) : RejectUntilStopped(caller);
}

Result<BootstrapResult> Bootstrapper::CreateCluster(std::uint64_t directory) {
  const std::uint64_t fixed = initial_ ? kTokenBits : 0;
  const Identity identity{.cluster = (NewId() & ~fixed) | (token_hash_ & fixed),
                          .node = initial_ ? initial_->own_id() : kFirstNode,
                          .directory = directory};
  ReplicaState initial;
  initial.index = kFirstIndex;
  initial.term = kFirstTerm;
  initial.membership = {.voters = {identity.node}, .learners = {}};
  if (initial_) {
    initial.members = initial_->ById();
  }
  Member& self = initial.members[identity.node];
  self.directory = FormatId(directory);
  self.peer_address = self.peer_address.empty()
                          ? setup_.advertised.peer
                          : WithFormerPort(self.peer_address, setup_.advertised.peer);
  self.client_address = setup_.advertised.client;
  for (const auto& [id, member] : initial.members) {
    if (id != identity.node) {
      initial.membership.learners.push_back(id);
    }
  }
  initial.largest_node = initial.members.rbegin()->first;
  FIRN_TRY(etcd_ == nullptr ? CreateNode(setup_.node, identity, initial)
                            : CreateNodeFromEtcd(setup_, identity, initial));
  return BootstrapResult{.identity = identity, .start_kind = StartKind::kFounded};
}

Error Bootstrapper::RejectUntilStopped(const std::string& caller) {
  const std::string why =
      caller + " considers this node a member, but " + config_.data +
      " is empty: mount the disk and restart, or if the data is lost, " +
      (!initial_
           ? "restart with --join and a member's client address"
           : "remove the member, add it again and restart with --initial-cluster-state existing") +
      (etcd_ == nullptr ? "" : " and without etcd's outdated files");
  net::Log(net::LogLevel::kError, "refusing to create a new cluster", {{"why", why}});
  if (const Result<void> opened = StartPreJoinService(why); !opened) {
    return opened.error();
  }
  while (!setup_.local.is_stopping()) {
    scheduler_.Pause(kStopPollInterval);
  }
  return {ErrorCode::kClosed, why};
}

Result<BootstrapResult> Bootstrapper::Discover(const std::string& join_list) {
  list_ = SplitAddresses(join_list);
  FIRN_TRY_ASSIGN(const auto others, ClusterClient::Make(setup_.local, list_));
  net::Log(net::LogLevel::kInfo, "joining a cluster", {{"through", join_list}});
  if (list_.size() > 1) {  // Other listed nodes may probe this one first.
    FIRN_TRY(StartPreJoinService("contacting " + join_list));
  }
  std::string caller;
  const std::chrono::nanoseconds deadline = scheduler_.clock().Now() + kDiscoveryTimeout;
  for (bool has_warned = false;;) {
    const std::vector<ProbeResult> probes = ProbeAll(others);
    const bool has_timed_out = scheduler_.clock().Now() >= deadline;
    const BootstrapDecision decision = Decide(probes, FormatId(attempt_.directory), has_timed_out);
    if (decision == BootstrapDecision::kJoin) {
      const auto member =
          std::ranges::find_if(probes, [](const ProbeResult& other) { return other.cluster != 0; });
      return Join(others, member == probes.end() ? 0 : member->cluster);
    }
    if (decision == BootstrapDecision::kCreate && caller.empty()) {
      FIRN_TRY_ASSIGN(caller, FindFormerPeer(attempt_.directory));
      if (caller.empty()) {
        FIRN_TRY_ASSIGN(const BootstrapResult founded, CreateCluster(attempt_.directory));
        FIRN_TRY(DeleteJoinFile(config_.data));
        return founded;
      }
      net::Log(
          net::LogLevel::kError, "refusing to create a new cluster",
          {{"why", caller + " considers this node a member: its disk is lost or not mounted"}});
    }
    if (has_timed_out && !std::exchange(has_warned, true)) {
      net::Log(net::LogLevel::kWarning, "no cluster member found yet: check --join",
               {{"met", Describe(probes)}});
    }
    FIRN_TRY(StartPreJoinService("waiting for a cluster member at " + join_list));
    if (!others.Pause()) {
      return Error{ErrorCode::kClosed, "stopped before finding a cluster member at " + join_list};
    }
  }
}

std::vector<ProbeResult> Bootstrapper::ProbeAll(const ClusterClient& others) {
  std::vector<ProbeResult> probes;
  for (const std::string& address : list_) {
    ProbeResult& probe = probes.emplace_back(ProbeResult{.address = address});
    if (address == setup_.advertised.client) {
      probe.kind = ProbeResult::Kind::kSelf;
      continue;
    }
    const auto status = others.Probe(address);
    if (!status) {
      probe.error = status.error().context;
      probe.kind = status.error().code == ErrorCode::kIo ? ProbeResult::Kind::kUnreachable
                                                         : ProbeResult::Kind::kMember;
    } else if (status->cluster_id() != 0) {
      probe.kind = ProbeResult::Kind::kMember;
      probe.cluster = status->cluster_id();
    } else {
      const bool is_self = status->directory_id() == FormatId(attempt_.directory);
      probe.kind = is_self ? ProbeResult::Kind::kSelf : ProbeResult::Kind::kWaiting;
      probe.directory = status->directory_id();
      probe.awaited_addresses.assign(status->awaited_addresses().begin(),
                                     status->awaited_addresses().end());
    }
  }
  return probes;
}

Result<BootstrapResult> Bootstrapper::Join(const ClusterClient& members, std::uint64_t cluster) {
  FIRN_TRY_ASSIGN(const auto admission,
                  members.AddMember({.directory = FormatId(attempt_.directory),
                                     .peer_address = setup_.advertised.peer,
                                     .client_address = setup_.advertised.client},
                                    cluster));
  const Identity identity{.cluster = admission.cluster_id(),
                          .node = {admission.node_id()},
                          .directory = attempt_.directory};
  ReplicaState initial;  // Precedes the first entry; the leader sends the rest.
  for (const v1::Member& member : admission.members()) {
    initial.members[{member.node_id()}] = {.directory = member.directory_id(),
                                           .peer_address = member.peer_address(),
                                           .client_address = member.client_address()};
  }
  FIRN_TRY(CreateNode(setup_.node, identity, initial));
  return BootstrapResult{.identity = identity, .start_kind = StartKind::kJoined};
}

Result<BootstrapResult> Bootstrapper::RunWithPeerUrls(const std::optional<JoinAttempt>& earlier) {
  FIRN_TRY_ASSIGN(initial_, InitialMembers::Of(config_));
  attempt_.join_list = initial_->list();
  if (initial_->size() == 1) {
    if (earlier && etcd_ == nullptr) {
      return Error{ErrorCode::kInvalidArgument,
                   config_.data + " has begun to join " + earlier->join_list +
                       ": restore those settings, or empty it to create a new cluster"};
    }
    return CreateUnlessClaimed(NewId());
  }
  attempt_.directory = earlier ? earlier->directory : NewId();
  attempt_.client_address = setup_.advertised.client;
  attempt_.peer_address = setup_.advertised.peer;
  if (earlier && earlier->join_list == attempt_.join_list) {
    attempt_.defers_to = earlier->defers_to;
  }
  FIRN_TRY(WriteJoinFile(config_.data, attempt_));
  net::Log(net::LogLevel::kInfo, "joining a cluster", {{"through", attempt_.join_list}});
  return DiscoverPeers();
}

Result<BootstrapResult> Bootstrapper::DiscoverPeers() {
  // Listening also checks the certificate, before this node takes a place with it.
  FIRN_TRY_ASSIGN(std::unique_ptr<PeerTransport> port, AnswerProbes());
  std::chrono::nanoseconds warned_at = scheduler_.clock().Now();
  std::string warned;
  for (; !setup_.local.is_stopping(); scheduler_.Pause(kPeerProbeInterval)) {
    InitialMembers::Survey survey = initial_->Probe(attempt_.defers_to);
    if (survey.cluster) {
      port.reset();
      Result<BootstrapResult> joined = TakePlace(*survey.cluster, survey.address);
      if (joined || joined.error().code != ErrorCode::kBusy) {
        return joined;
      }
      survey.problems += "; " + joined.error().context;
    } else if (!survey.first.empty() && port != nullptr) {
      if (survey.may_found) {
        port.reset();
        return CreateUnlessClaimed(attempt_.directory);
      }
      FIRN_TRY(Defer(survey.first));
    }
    const std::string why =
        std::string("waiting for the members of ") +
        (etcd_ == nullptr ? "--initial-cluster" : "etcd's cluster to start Firn") + survey.problems;
    setup_.on_wait(why);
    const std::chrono::nanoseconds now = scheduler_.clock().Now();
    if (now - warned_at >= (why == warned ? std::chrono::minutes(1) : kDiscoveryTimeout)) {
      warned_at = now;
      warned = why;
      net::Log(net::LogLevel::kWarning, "not in a cluster yet", {{"why", why}});
    }
  }
  return Error{ErrorCode::kClosed, "stopped before joining " + attempt_.join_list};
}

Result<std::unique_ptr<PeerTransport>> Bootstrapper::AnswerProbes() {
  PeerTransportConfig peer_config = setup_.peer_config;
  peer_config.identity = {
      .cluster = 0, .node = initial_->own_number(), .directory = attempt_.directory};
  FIRN_TRY_ASSIGN(auto port, PeerTransport::Listen(std::move(peer_config)));
  const auto answer = [this](const PeerCall& call) {
    MutexLock lock(deferral_mutex_);
    call.reply(Encode(initial_->WaitingReply(attempt_.defers_to)));
    return true;
  };
  port->Start({.receive = [](NodeId, PeerMessageKind, const std::string&) {},
               .unreachable = [](NodeId) {},
               .call = answer});
  return port;
}

Result<void> Bootstrapper::Defer(const std::string& name) {
  if (name == initial_->own_name() || !attempt_.defers_to.empty()) {
    return {};
  }
  JoinAttempt deferred = attempt_;
  deferred.defers_to = name;
  FIRN_TRY(WriteJoinFile(config_.data, deferred));
  MutexLock lock(deferral_mutex_);
  attempt_.defers_to = name;
  return {};
}

Result<BootstrapResult> Bootstrapper::TakePlace(const PeerReply& seen, std::string address) {
  if (etcd_ == nullptr && config_.is_new_cluster &&
      ((seen.cluster ^ token_hash_) & kTokenBits) != 0) {
    return Error{ErrorCode::kInvalidArgument,
                 "cluster ID mismatch: " + address +
                     " belongs to a cluster with another token; check --initial-cluster-token and "
                     "--initial-cluster-state"};
  }
  if (seen.leader != seen.node && seen.members.contains(seen.leader)) {
    address = PeerAddressesOf(seen.members.at(seen.leader));
  }
  const Result<PeerReply> view = AskPeer(config_, address);
  if (!view || view->cluster != seen.cluster || view->leader != view->node) {
    return Error{ErrorCode::kBusy, view ? "the cluster has no leader" : view.error().context};
  }
  FIRN_TRY_ASSIGN(const NodeId place, initial_->PlaceAmong(view->members));
  const Identity identity{.cluster = seen.cluster, .node = place, .directory = attempt_.directory};
  const MembershipRequest start{MembershipRequest::Kind::kStart,
                                identity.node,
                                {FormatId(identity.directory), "", setup_.advertised.client}};
  const Result<PeerReply> reply = AskPeer(config_, address, {identity, start});
  if (reply && reply->change.status == CommandStatus::kRefused) {
    return Error{ErrorCode::kInvalidArgument, reply->change.reason};
  }
  if (!reply || reply->change.status != CommandStatus::kDone) {
    return Error{ErrorCode::kBusy, "the leader at " + address + " has not admitted this node yet"};
  }
  if (etcd_ != nullptr) {
    FIRN_TRY(WriteOrigin(config_.data, {etcd_->fingerprint, *seen.origin}));
  }
  ReplicaState initial;  // As in Join.
  initial.members = reply->members;
  FIRN_TRY(CreateNode(setup_.node, identity, initial));
  return BootstrapResult{.identity = identity, .start_kind = StartKind::kJoined};
}

Result<void> Bootstrapper::StartPreJoinService(const std::string& why) {
  setup_.on_wait(why);
  if (std::exchange(serves_probes_, true)) {
    return {};
  }
  return setup_.serve_probes({.directory = attempt_.directory,
                              .peer_address = setup_.advertised.peer,
                              .awaited_addresses = list_,
                              .why = why});
}

}  // namespace

Result<BootstrapResult> Bootstrap(const BootstrapOptions& setup) {
  FIRN_TRY_ASSIGN(BootstrapResult result, Bootstrapper(setup).Run());
  if (const std::optional<Origin> origin = ReadOrigin(setup.node.directory)) {
    result.origin = origin->founder;
  }
  return result;
}

}  // namespace firn::cluster
