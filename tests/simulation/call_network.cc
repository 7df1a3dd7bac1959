// SPDX-License-Identifier: Apache-2.0
#include "simulation/call_network.h"

#include <optional>
#include <utility>

#include "simulation/server_process.h"

namespace firn::simulation {
namespace {

constexpr std::uint64_t kDialSteps = 50;
constexpr std::uint64_t kProbeSteps = 100;
constexpr std::uint64_t kChangeSteps = 400;
constexpr std::uint64_t kRedialSteps = 6;
constexpr int kRedirectsMax = 2;

}  // namespace

CallNetwork::CallNetwork(TestCluster& nodes, std::uint64_t seed) : cluster_(nodes), random_(seed) {
  cluster_.route = std::bind_front(&CallNetwork::Route, this);
}

void CallNetwork::Add(ServerProcess& process) { processes_[process.node().host()] = &process; }

// Every open exchange has an event for its timeout.
void CallNetwork::Remove(const ServerProcess& process) {
  processes_.erase(process.node().host());
  for (auto& [step, event] : events_) {
    if (event.exchange->from == process.node().host()) {
      event.exchange->done = nullptr;
    }
  }
}

void CallNetwork::Send(const ServerProcess& from, cluster::Call call, Done done) {
  if (!from.node().is_running()) {
    return;
  }
  if (const std::string connected = ReachOf(from.node(), call.member).address; !connected.empty()) {
    call.addresses = {connected};
  }
  const auto exchange =
      std::make_shared<Exchange>(Exchange{from.node().host(), std::move(call), std::move(done)});
  After(exchange->call.request.change ? kChangeSteps : kProbeSteps, exchange,
        [exchange] { Complete(*exchange, Error{ErrorCode::kIo, "timed out"}); });
  TryNextAddress(exchange);
}

void CallNetwork::Step() {
  while (!events_.empty() && events_.begin()->first <= cluster_.now()) {
    events_.extract(events_.begin()).mapped().run();
  }
  if (cluster_.now() % kRedialSteps == 0) {
    DeliverClaims();
    ReportUnregisteredDiallers();
  }
}

void CallNetwork::DeliverClaims() {
  for (const auto& [host, process] : processes_) {
    const TestReplica& from = process->node();
    if (!from.is_up() || !from.can_run()) {
      continue;
    }
    for (const auto& [id, peer] : cluster_.PeersOf(host)) {
      ServerProcess* to = ListenerAt(peer.peer_address);
      if (to != nullptr && id != from.id() && !peer.is_unstarted() &&
          cluster_.IsConnected(host, to->node().host())) {
        to->OnHello({from.identity().cluster, from.id(), process->addresses().peer, id});
      }
    }
  }
}

void CallNetwork::ReportUnregisteredDiallers() {
  for (const auto& [host, dialler] : processes_) {
    for (const auto& [other, acceptor] : processes_) {
      const TestReplica& from = dialler->node();
      const TestReplica& to = acceptor->node();
      if (from.is_up() && to.id() != from.id() && !AcceptsAddress(to, from) &&
          cluster_.IsConnected(host, other) && Dialled(from, to.id()) == &to) {
        acceptor->runner().NoteUnregisteredDialler(from.id(), dialler->addresses().peer);
      }
    }
  }
}

bool CallNetwork::AcceptsAddress(const TestReplica& acceptor, const TestReplica& dialler) const {
  const std::map<NodeId, Member>& peers = cluster_.PeersOf(acceptor.host());
  if (!acceptor.is_up() || peers.empty()) {
    return true;
  }
  if (!dialler.is_up()) {
    return !cluster_.copies.contains(dialler.host());
  }
  const std::string& address = processes_.at(dialler.host())->addresses().peer;
  return (peers.contains(dialler.id()) && peers.at(dialler.id()).peer_address == address) ||
         processes_.at(acceptor.host())->HasApproved(dialler.id(), address);
}

void CallNetwork::After(std::uint64_t steps, const ExchangePtr& exchange,
                        std::function<void()> run) {
  events_.emplace(cluster_.now() + steps, Event{exchange, std::move(run)});
}

std::uint64_t CallNetwork::DrawDelay() { return 1 + random_.Below(cluster_.fault_rates.delay_max); }

// TCP hides most losses.
bool CallNetwork::Passes(NodeId from, NodeId to) {
  return from == to ||
         (cluster_.IsConnected(from, to) && random_.Below(400) >= cluster_.fault_rates.loss);
}

void CallNetwork::TryNextAddress(const ExchangePtr& exchange) {
  if (!exchange->done || exchange->attempts == exchange->call.addresses.size()) {
    return Complete(*exchange, Error{ErrorCode::kIo, "no node answers"});
  }
  const std::string address = exchange->call.addresses[exchange->attempts++];
  After(DrawDelay(), exchange, [this, exchange, address] { Arrive(exchange, address); });
}

void CallNetwork::Arrive(const ExchangePtr& exchange, const std::string& address) {
  ServerProcess* target = ListenerAt(address);
  if (target == nullptr) {
    return TryNextAddress(exchange);
  }
  const TestReplica& node = target->node();
  if (!node.can_run() || !Passes(exchange->from, node.host())) {
    return After(kDialSteps, exchange, [this, exchange] { TryNextAddress(exchange); });
  }
  const cluster::Call& call = exchange->call;
  if (call.port == cluster::Port::kClient && call.request.change) {
    node.is_up() ? ChangeOnClientPort(exchange, *target) : TryNextAddress(exchange);
  } else if (call.port == cluster::Port::kPeer && node.is_up()) {
    target->runner().Answer(
        call.request, [](NodeId, const std::string&) { return true; },
        [this, exchange, &node](const cluster::PeerReply& reply) { Reply(exchange, node, reply); });
  } else if (const std::optional<cluster::PeerReply> view = target->ViewAt(call.port)) {
    Reply(exchange, node, *view);
  } else {
    TryNextAddress(exchange);
  }
}

void CallNetwork::ChangeOnClientPort(const ExchangePtr& exchange, ServerProcess& target) {
  const cluster::PeerReply view = target.runner().View();
  if (view.leader == view.node) {
    return target.runner().Change(*exchange->call.request.change,
                                  [this, exchange, &target](const MembershipReply& outcome) {
                                    cluster::PeerReply reply = target.runner().View();
                                    reply.change = outcome;
                                    Reply(exchange, target.node(), reply);
                                  });
  }
  if (!view.members.contains(view.leader) || exchange->redirects++ >= kRedirectsMax) {
    return TryNextAddress(exchange);
  }
  const std::string address = view.members.at(view.leader).client_address;
  After(DrawDelay(), exchange, [this, exchange, address] { Arrive(exchange, address); });
}

void CallNetwork::Reply(const ExchangePtr& exchange, const TestReplica& target,
                        const cluster::PeerReply& reply) {
  if (target.is_running() && Passes(target.host(), exchange->from)) {
    After(DrawDelay(), exchange, [exchange, reply] { Complete(*exchange, reply); });
  }
}

void CallNetwork::Complete(Exchange& exchange, Result<cluster::PeerReply> outcome) {
  if (exchange.done) {
    std::exchange(exchange.done, nullptr)(std::move(outcome));
  }
}

ServerProcess* CallNetwork::ListenerAt(const std::string& address) const {
  for (const auto& [host, process] : processes_) {
    if (process->node().is_running() &&
        (process->addresses().peer == address || process->addresses().client == address)) {
      return process;
    }
  }
  return nullptr;
}

// The handshake refuses a node while another with its id is connected (PeerAcceptor). What a node
// has sent before it stopped still arrives.
TestReplica* CallNetwork::Route(const TestReplica& from, NodeId member) const {
  TestReplica* to = Dialled(from, member);
  const TestReplica* twin =
      to == nullptr || cluster_.copies.empty() ? nullptr : Dialled(*to, from.id());
  const bool is_duplicate = twin != nullptr && twin != &from && Dialled(*twin, member) == to &&
                            cluster_.IsConnected(twin->host(), to->host());
  return to == nullptr || is_duplicate || !AcceptsAddress(*to, from) ? nullptr : to;
}

// A node prefers the registered address, and otherwise dials back the peer that dialled it.
TestReplica* CallNetwork::Dialled(const TestReplica& from, NodeId member) const {
  const std::map<NodeId, Member>& peers = cluster_.PeersOf(from.host());
  TestReplica* best = nullptr;
  int best_rank = -1;
  for (const auto& [host, process] : processes_) {
    TestReplica& to = process->node();
    if (to.id() != member || !to.is_up() || to.identity().cluster != from.identity().cluster ||
        !(Dials(from, to) || (Dials(to, from) && AcceptsAddress(from, to)))) {
      continue;
    }
    const bool is_registered =
        peers.contains(member) && peers.at(member).peer_address == process->addresses().peer;
    const int rank = !cluster_.IsConnected(from.host(), host) ? 0 : is_registered ? 2 : 1;
    if (rank > best_rank) {
      best = &to;
      best_rank = rank;
    }
  }
  return best;
}

bool CallNetwork::Dials(const TestReplica& from, const TestReplica& to) const {
  const auto listener = processes_.find(to.host());
  if (listener == processes_.end()) {
    return false;
  }
  const std::string& address = listener->second->addresses().peer;
  const auto is_suggested = [&] {
    return from.is_up() && processes_.at(from.host())->SuggestionFor(to.id()) == address;
  };
  const std::map<NodeId, Member>& peers = cluster_.PeersOf(from.host());
  const auto peer = peers.find(to.id());
  if (peer == peers.end() || peer->second.is_unstarted()) {  // Only a member is dialled back then.
    return is_suggested() && cluster_.PeersOf(to.host()).contains(from.id());
  }
  return peer->second.peer_address == address || is_suggested();
}

PeerReach CallNetwork::ReachOf(const TestReplica& from, NodeId member) const {
  const TestReplica* to = from.is_up() && member != from.id() ? Route(from, member) : nullptr;
  if (to == nullptr) {
    return {};
  }
  const std::string& address = processes_.at(to->host())->addresses().peer;
  const bool has_incoming = cluster_.IsConnected(to->host(), from.host());
  return {.has_incoming = has_incoming,
          .advertised = has_incoming ? address : "",
          .address = cluster_.IsConnected(from.host(), to->host()) ? address : ""};
}

}  // namespace firn::simulation
