// SPDX-License-Identifier: Apache-2.0
#include "server/bootstrap.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "env/posix_file_system.h"
#include "firn/v1/cluster.pb.h"
#include "rpc/support/log.h"
#include "rpc/support/whole_file.h"
#include "server/founding_rules.h"
#include "server/process.h"
#include "server/services/client_port.h"
#include "server/services/rpc_counts.h"
#include "server/services/rpc_error.h"

namespace firn::server {
namespace {

// Ignores its request. The method map owns the reply and outlives all calls.
class FixedReply final : public ServerCall {
 public:
  FixedReply(const RpcStatus& outcome, const v1::GetStatusResponse& response)
      : ServerCall(Shape::kUnary), outcome_(outcome), response_(response) {}

 private:
  void OnMessage(std::string_view) override { Respond(outcome_, response_); }

  const RpcStatus& outcome_;
  const v1::GetStatusResponse& response_;
};

constexpr NodeId kFirstNode{1};
// Every cluster's log starts here, as if an earlier entry had created the membership.
constexpr LogIndex kFirstIndex{1};
constexpr Term kFirstTerm{1};
// How long the first listed node waits for unreachable nodes before founding without them.
constexpr std::chrono::milliseconds kDiscoveryTimeout{5'000};
constexpr std::chrono::milliseconds kStopPollInterval{20};
// Added to the maximum redial interval to allow for a dial in flight.
constexpr std::chrono::milliseconds kDialMargin{500};
constexpr std::string_view kClaimFileName = "CLAIMED";

// Members redial each other constantly. Returns the first peer that dials this node as a member of
// its cluster, or "" if none does within the maximum redial interval.
Result<std::string> ListenForCallers(const LocalNode& node, PeerTransportConfig peer_config) {
  const Clock& clock = node.scheduler.clock();
  const std::chrono::nanoseconds deadline = clock.Now() + peer_config.redial_max + kDialMargin;
  std::atomic<bool> is_claimed = false;
  std::string caller;  // Owned by the transport's thread until Stop.
  const auto on_claim = [&](const std::string& by) {
    if (!is_claimed.exchange(true)) {
      caller = by;
    }
  };
  FIRN_TRY_ASSIGN(const auto transport, PeerTransport::Listen(std::move(peer_config)));
  transport->Start({.receive = [](NodeId, PeerMessageKind, const std::string&) {},
                    .unreachable = [](NodeId) {},
                    .claimed = on_claim});
  while (!is_claimed && clock.Now() < deadline && !node.is_stopping()) {
    node.scheduler.Pause(kStopPollInterval);
  }
  transport->Stop();
  return caller;
}

// "a:7101 is unreachable, b:7101 is also waiting"
std::string Describe(const std::vector<ProbeResult>& probes) {
  std::string text;
  for (const ProbeResult& other : probes) {
    const char* what = other.kind == ProbeResult::Kind::kUnreachable ? " is unreachable"
                       : other.kind == ProbeResult::Kind::kSelf      ? " is this node"
                                                                     : " is also waiting";
    text += (text.empty() ? "" : ", ") + other.address + what;
  }
  return text;
}

class Bootstrapper {
 public:
  explicit Bootstrapper(const BootstrapOptions& setup) : setup_(setup) {}

  Result<BootstrapResult> Run();

 private:
  Result<BootstrapResult> CreateCluster(std::uint64_t directory);
  // Returns a member that dials this node's peer address. A new cluster has none.
  Result<std::string> FindFormerPeer(std::uint64_t directory);
  // Rejects requests until stopped, because another cluster considers this node a member.
  Error RejectUntilStopped(const std::string& caller);

  Result<BootstrapResult> Discover(const std::string& join_list);
  std::vector<ProbeResult> ProbeAll(const ClusterClient& others);
  Result<BootstrapResult> Join(const ClusterClient& members, std::uint64_t cluster);
  Result<void> StartPreJoinService(const std::string& why);

  const BootstrapOptions& setup_;
  const Config& config_ = setup_.local.config;
  Scheduler& scheduler_ = setup_.local.scheduler;
  JoinAttempt attempt_;
  std::vector<std::string> list_;
  RequestBudget budget_{config_.limits.RequestBudgetBytes()};
  std::unique_ptr<ClientPort> port_;  // Null unless the pre-join service is running.
};

Result<BootstrapResult> Bootstrapper::Run() {
  Result<Identity> known = ReadIdentity(*setup_.node.environment.files, config_.data);
  if (known) {
    return BootstrapResult{.identity = *known, .arrival = Arrival::kReturned};
  }
  if (known.error().code != ErrorCode::kNotFound) {
    return known.error();
  }
  FIRN_TRY_ASSIGN(const std::optional<JoinAttempt> attempt, ReadJoinFile(config_.data));
  const std::uint64_t directory = attempt ? attempt->directory : NewId();
  if (config_.join.empty() && !attempt) {
    FIRN_TRY_ASSIGN(const std::string caller, FindFormerPeer(directory));
    return caller.empty() ? CreateCluster(directory) : RejectUntilStopped(caller);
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
  peer_config.identity = {.cluster = NewId(), .node = kFirstNode, .directory = directory};
  return ListenForCallers(setup_.local, std::move(peer_config));
}

Result<BootstrapResult> Bootstrapper::CreateCluster(std::uint64_t directory) {
  const Identity identity{.cluster = NewId(), .node = kFirstNode, .directory = directory};
  ReplicaState initial;
  initial.index = kFirstIndex;
  initial.term = kFirstTerm;
  initial.membership = {.voters = {kFirstNode}, .learners = {}};
  initial.members[kFirstNode] = {.directory = FormatId(identity.directory),
                                 .peer_address = setup_.advertised.peer,
                                 .client_address = setup_.advertised.client};
  initial.largest_node = kFirstNode;
  FIRN_TRY(CreateNode(setup_.node, identity, initial));
  return BootstrapResult{.identity = identity, .arrival = Arrival::kFounded};
}

Error Bootstrapper::RejectUntilStopped(const std::string& caller) {
  const std::string why = caller + " considers this node a member, but " + config_.data +
                          " is empty: mount the disk and restart, or if the data is lost, restart "
                          "with --join and a member's client address";
  Log(LogLevel::kError, "refusing to create a new cluster", {{"why", why}});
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
  Log(LogLevel::kInfo, "joining a cluster", {{"through", join_list}});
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
      Log(LogLevel::kError, "refusing to create a new cluster",
          {{"why", caller + " considers this node a member: its disk is lost or not mounted"}});
    }
    if (has_timed_out && !std::exchange(has_warned, true)) {
      Log(LogLevel::kWarning, "no cluster member found yet: check --join",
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
  return BootstrapResult{.identity = identity, .arrival = Arrival::kJoined};
}

// Serves the client port until the node is in a cluster. GetStatus reports cluster 0, so waiting
// nodes can discover each other. All other calls fail with advice to try another node.
Result<void> Bootstrapper::StartPreJoinService(const std::string& why) {
  setup_.on_wait(why);
  if (port_ != nullptr) {
    return {};
  }
  v1::GetStatusResponse status;
  status.set_directory_id(FormatId(attempt_.directory));
  status.set_peer_address(setup_.advertised.peer);
  for (const std::string& address : list_) {
    status.add_awaited_addresses(address);
  }
  status.set_version(FIRN_VERSION);
  status.set_failure("not in a cluster yet: " + why);
  const auto reply = [&status](const RpcStatus& outcome) {
    return [outcome, status] { return std::make_shared<FixedReply>(outcome, status); };
  };
  const MethodMap methods = {{PathOf(Method::kGetStatus), reply({})},
                             {"", reply(StatusOf(NotJoinedYet(why)))}};
  FIRN_TRY_ASSIGN(port_, ClientPort::Create(
                             {.listener = std::move(setup_.listener),
                              .server = RpcOptionsOf(config_, scheduler_.clock(), budget_, methods),
                              .reflection = config_.reflection}));
  port_->Listen(config_.limits);
  return {};
}

}  // namespace

Result<BootstrapResult> Bootstrap(const BootstrapOptions& setup) {
  return Bootstrapper(setup).Run();
}

RpcServer::Options RpcOptionsOf(const Config& config, const Clock& clock, RequestBudget& budget,
                                MethodMap methods) {
  // When a loop saturates a CPU, its calls cause about as much work in the rest of the node.
  constexpr std::size_t kProcessorsPerLoop = 4;
  return {.clock = clock,
          .budget = budget,
          .session = SessionOptionsFor(config.limits, std::move(methods)),
          .loops = std::max<std::size_t>(1, ProcessorCount() / kProcessorsPerLoop),
          .tls = config.tls,
          .client_certificates = config.client_certificates};
}

void RecordClaim(const std::string& data, const std::string& by, Availability& availability) {
  if (ReadWholeFile(*PosixFileSystem(), JoinPath(data, kRecoveredFileName))) {
    return;  // The node was recovered from that cluster, which still has live members.
  }
  if (!availability.Claim(by)) {
    return;
  }
  Log(LogLevel::kError, "rejecting all requests",
      {{"why",
        by + " considers this node a member: if this node lost its disk, stop it, empty " + data +
            " and start it with --join; otherwise remove it from that cluster and restart it"}});
  if (const Result<void> noted = ReplaceFile(JoinPath(data, kClaimFileName), by); !noted) {
    Log(LogLevel::kWarning, "cannot persist the claim for the next startup",
        {{"why", noted.error().context}});
  }
}

Result<void> RecheckClaim(const LocalNode& node, PeerTransportConfig peer_config,
                          Availability& availability) {
  const std::string path = JoinPath(node.config.data, kClaimFileName);
  if (!ReadWholeFile(*PosixFileSystem(), path)) {
    return {};
  }
  FIRN_TRY_ASSIGN(const std::string by, ListenForCallers(node, std::move(peer_config)));
  if (by.empty()) {
    return PosixFileSystem()->Delete(path);
  }
  RecordClaim(node.config.data, by, availability);
  return {};
}

}  // namespace firn::server
