// SPDX-License-Identifier: Apache-2.0
#include "server/bootstrap.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/clock.h"
#include "firn/result.h"
#include "firn/v1/cluster.pb.h"
#include "rpc/support/log.h"
#include "server/config.h"
#include "server/foreign_cluster_guard.h"
#include "server/founding_rules.h"
#include "server/node_setup.h"
#include "server/services/client_port.h"
#include "server/services/rpc_counts.h"
#include "server/services/rpc_error.h"

namespace firn::server {

// --- Pre-join service.
//
// Serves the client port until the node is in a cluster. GetStatus reports cluster 0, so waiting
// nodes can discover each other. All other calls fail with advice to try another node.

class PreJoinService {
 public:
  struct Setup {
    std::unique_ptr<ClientListener> listener;  // Bound, not started. Closed on destruction.
    const Config& config;
    const Clock& clock;
    std::string directory;  // Formatted by FormatId.
    std::string peer_address;
    std::vector<std::string> awaited_addresses;
    std::string why;  // Lower case, without a final period.
  };
  // Fails like RpcServer::Start.
  static Result<std::unique_ptr<PreJoinService>> Open(Setup setup);

 private:
  explicit PreJoinService(const Limits& limits) : budget_{limits.RequestBudgetBytes()} {}

  RequestBudget budget_;
  std::unique_ptr<ClientPort> port_;
};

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

}  // namespace

Result<std::unique_ptr<PreJoinService>> PreJoinService::Open(Setup setup) {
  v1::GetStatusResponse status;
  status.set_directory_id(setup.directory);
  status.set_peer_address(setup.peer_address);
  for (const std::string& address : setup.awaited_addresses) {
    status.add_awaited_addresses(address);
  }
  status.set_version(FIRN_VERSION);
  status.set_failure("in no cluster yet: " + setup.why);
  const auto reply = [&status](const RpcStatus& outcome) {
    return [outcome, status] { return std::make_shared<FixedReply>(outcome, status); };
  };
  const MethodMap methods = {{PathOf(Method::kGetStatus), reply({})},
                             {"", reply(StatusOf(NotJoinedYet(setup.why)))}};

  const Config& config = setup.config;
  std::unique_ptr<PreJoinService> room(new PreJoinService(config.limits));
  FIRN_TRY_ASSIGN(
      room->port_,
      ClientPort::Create({.listener = std::move(setup.listener),
                          .server = RpcOptionsOf(config, setup.clock, room->budget_, methods),
                          .reflection = config.reflection}));
  room->port_->Listen(config.limits);
  return room;
}

// --- Node admission.

namespace {

constexpr NodeId kFirstNode{1};
// Every cluster's log starts here, as if an earlier entry had created the membership.
constexpr LogIndex kFirstIndex{1};
constexpr Term kFirstTerm{1};
// How long the first listed node waits for unreachable nodes before founding without them.
constexpr std::chrono::milliseconds kPatience{5'000};
constexpr std::chrono::milliseconds kEndLookInterval{50};

// "a:7101 does not answer, b:7101 waits too"
std::string Describe(const std::vector<ProbeResult>& met) {
  std::string text;
  for (const ProbeResult& other : met) {
    const char* what = other.kind == ProbeResult::Kind::kNobody ? " does not answer"
                       : other.kind == ProbeResult::Kind::kSelf ? " is this node"
                                                                : " waits too";
    text += (text.empty() ? "" : ", ") + other.address + what;
  }
  return text;
}

class Admitter {
 public:
  explicit Admitter(const AdmissionSetup& setup) : setup_(setup) {}

  Result<AdmittedNode> Run();

 private:
  Result<AdmittedNode> Begin();
  Result<AdmittedNode> Found(std::uint64_t directory);
  // Returns a member that dials this node's peer address. A new cluster has none.
  Result<std::string> FindCaller(std::uint64_t directory);
  // Rejects requests until stopped, because another cluster considers this node a member.
  Error AwaitEnd(const std::string& caller);

  Result<AdmittedNode> Enter(const std::string& through);
  std::vector<ProbeResult> Meet(ClusterClient& others);
  Result<AdmittedNode> Join(ClusterClient& members, std::uint64_t cluster);
  Result<void> NoteAttempt(const std::string& through);
  Result<void> StartPreJoinService(const std::string& why);

  bool IsStopping() const { return setup_.is_stopping && setup_.is_stopping(); }

  const AdmissionSetup& setup_;
  JoinAttempt attempt_;
  std::vector<std::string> list_;
  std::unique_ptr<PreJoinService> room_;
};

Result<AdmittedNode> Admitter::Run() {
  Result<Identity> known = ReadIdentity(*setup_.node.environment.files, setup_.config.data);
  if (known) {
    return AdmittedNode{.identity = *known, .arrival = Arrival::kReturned};
  }
  if (known.error().code != ErrorCode::kNotFound) {
    return known.error();
  }
  FIRN_TRY_ASSIGN(const std::optional<JoinAttempt> attempt, ReadJoinFile(setup_.config.data));
  if (!setup_.config.join.empty()) {
    return Enter(setup_.config.join);
  }
  return attempt ? Enter(attempt->through) : Begin();
}

// --- Without --join.

Result<AdmittedNode> Admitter::Begin() {
  const std::uint64_t directory = NewId();
  FIRN_TRY_ASSIGN(const std::string caller, FindCaller(directory));
  return caller.empty() ? Found(directory) : AwaitEnd(caller);
}

Result<std::string> Admitter::FindCaller(std::uint64_t directory) {
  if (setup_.config.peer_listen.ends_with(":0")) {
    return std::string();
  }
  PeerTransportConfig wire = setup_.wire;
  wire.identity = {.cluster = NewId(), .node = kFirstNode, .directory = directory};
  return ListenForCallers(std::move(wire), *setup_.scheduler, setup_.is_stopping);
}

Result<AdmittedNode> Admitter::Found(std::uint64_t directory) {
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
  return AdmittedNode{.identity = identity, .arrival = Arrival::kFounded};
}

Error Admitter::AwaitEnd(const std::string& caller) {
  const std::string why = caller + " takes this node for a member, but " + setup_.config.data +
                          " is empty: if its disk is not mounted, mount it and start again; if it "
                          "is lost, start with --join and the client address of a member";
  Log(LogLevel::kError, "no cluster is founded here", {{"why", why}});
  if (const Result<void> opened = StartPreJoinService(why); !opened) {
    return opened.error();
  }
  while (!IsStopping()) {
    setup_.scheduler->Pause(kEndLookInterval);
  }
  return {ErrorCode::kClosed, why};
}

// --- With --join.

Result<void> Admitter::NoteAttempt(const std::string& through) {
  FIRN_TRY_ASSIGN(std::optional<JoinAttempt> earlier, ReadJoinFile(setup_.config.data));
  attempt_ = earlier.value_or(
      JoinAttempt{.directory = NewId(), .through = "", .client_address = "", .peer_address = ""});
  attempt_.through = through;
  attempt_.client_address = setup_.advertised.client;
  attempt_.peer_address = setup_.advertised.peer;
  if (attempt_ != earlier) {  // Persist it before contacting any node.
    FIRN_TRY(WriteJoinFile(setup_.config.data, attempt_));
  }
  return {};
}

Result<AdmittedNode> Admitter::Enter(const std::string& through) {
  FIRN_TRY(NoteAttempt(through));
  list_ = SplitAddresses(through);
  FIRN_TRY_ASSIGN(const auto others, setup_.ask(list_));
  Log(LogLevel::kInfo, "asking to be added to a cluster", {{"through", through}});
  if (list_.size() > 1) {  // Other listed nodes may probe this one first.
    FIRN_TRY(StartPreJoinService("it asks " + through));
  }
  std::string caller;
  const std::chrono::nanoseconds patience = setup_.scheduler->clock().Now() + kPatience;
  for (bool is_told = false;;) {
    const std::vector<ProbeResult> met = Meet(*others);
    const bool is_patience_over = setup_.scheduler->clock().Now() >= patience;
    const BootstrapDecision beginning = Decide(met, FormatId(attempt_.directory), is_patience_over);
    if (beginning == BootstrapDecision::kJoin) {
      const auto member =
          std::ranges::find_if(met, [](const ProbeResult& other) { return other.cluster != 0; });
      return Join(*others, member == met.end() ? 0 : member->cluster);
    }
    if (beginning == BootstrapDecision::kFound && caller.empty()) {
      FIRN_TRY_ASSIGN(caller, FindCaller(attempt_.directory));
      if (caller.empty()) {
        FIRN_TRY_ASSIGN(const AdmittedNode founded, Found(attempt_.directory));
        FIRN_TRY(DeleteJoinFile(setup_.config.data));
        return founded;
      }
      Log(LogLevel::kError, "no cluster is founded here",
          {{"why", caller + " takes this node for a member, whose disk is lost or not mounted"}});
    }
    if (is_patience_over && !std::exchange(is_told, true)) {
      Log(LogLevel::kWarning, "nobody is found who belongs to a cluster", {{"met", Describe(met)}});
    }
    FIRN_TRY(StartPreJoinService("it waits for a member of a cluster at " + through));
    if (IsStopping() || !others->Pause()) {
      return Error{ErrorCode::kClosed,
                   "told to stop before a member of a cluster was found at " + through};
    }
  }
}

std::vector<ProbeResult> Admitter::Meet(ClusterClient& others) {
  std::vector<ProbeResult> met;
  for (const std::string& address : list_) {
    ProbeResult& encounter = met.emplace_back(ProbeResult{.address = address});
    if (address == setup_.advertised.client) {
      encounter.kind = ProbeResult::Kind::kSelf;
      continue;
    }
    Result<Neighbour> neighbour = others.Ask(address);
    if (!neighbour) {
      encounter.kind = neighbour.error().code == ErrorCode::kIo ? ProbeResult::Kind::kNobody
                                                                : ProbeResult::Kind::kMember;
    } else if (neighbour->cluster != 0) {
      encounter.kind = ProbeResult::Kind::kMember;
      encounter.cluster = neighbour->cluster;
    } else {
      const bool is_self = neighbour->directory == FormatId(attempt_.directory);
      encounter.kind = is_self ? ProbeResult::Kind::kSelf : ProbeResult::Kind::kWaiting;
      encounter.directory = std::move(neighbour->directory);
      encounter.awaited_addresses = std::move(neighbour->awaited_addresses);
    }
  }
  return met;
}

Result<AdmittedNode> Admitter::Join(ClusterClient& members, std::uint64_t cluster) {
  FIRN_TRY_ASSIGN(const ClusterClient::Admission admission,
                  members.AddMember({.directory = FormatId(attempt_.directory),
                                     .peer_address = setup_.advertised.peer,
                                     .client_address = setup_.advertised.client},
                                    cluster));
  const Identity identity{
      .cluster = admission.cluster, .node = admission.node, .directory = attempt_.directory};
  ReplicaState initial;  // Precedes the first entry; the leader sends the rest.
  for (const auto& [node, member] : admission.members) {
    initial.members[node] = member;
  }
  FIRN_TRY(CreateNode(setup_.node, identity, initial));
  return AdmittedNode{.identity = identity, .arrival = Arrival::kJoined};
}

Result<void> Admitter::StartPreJoinService(const std::string& why) {
  if (setup_.on_wait) {
    setup_.on_wait(why);
  }
  if (room_ != nullptr) {
    return {};
  }
  FIRN_TRY_ASSIGN(room_, PreJoinService::Open({.listener = std::move(setup_.listener),
                                               .config = setup_.config,
                                               .clock = setup_.scheduler->clock(),
                                               .directory = FormatId(attempt_.directory),
                                               .peer_address = setup_.advertised.peer,
                                               .awaited_addresses = list_,
                                               .why = why}));
  return {};
}

}  // namespace

Result<AdmittedNode> Admit(const AdmissionSetup& setup) { return Admitter(setup).Run(); }

}  // namespace firn::server
