// SPDX-License-Identifier: Apache-2.0
// Other threads only add messages to the queues or post tasks to the transport's thread, which owns
// everything else. One wakeup covers all messages queued since the last.
#include "replica/peer/peer_transport.h"

#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>

#include <atomic>
#include <exception>
#include <set>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "replica/peer/incoming.h"
#include "replica/peer/outgoing.h"
#include "replica/peer/stream.h"
#include "replica/peer/transport_core.h"
#include "replica/peer/wire.h"
#include "rpc/support/worker_pool.h"

namespace firn {

namespace {

Result<void> Check(const PeerTransportConfig& config) {
  const auto refuse = [](const char* what) { return Error{ErrorCode::kInvalidArgument, what}; };
  if (config.identity.node == NodeId{}) {
    return refuse("peer transport of a node without an id");
  }
  if (config.frame_bytes_max > UINT32_MAX) {
    return refuse("frames of peers: at most 4 GiB");
  }
  if (config.connections_max == 0 || config.handshakes_max == 0) {
    return refuse("connections of peers: at least one has to be allowed");
  }
  const std::chrono::milliseconds none{0};
  if (config.handshake_timeout <= none || config.heartbeat <= none || config.redial_min <= none ||
      config.accept_pause <= none || config.stall_max < config.heartbeat ||
      config.silence_max <= config.heartbeat || config.redial_max < config.redial_min) {
    return refuse(
        "timeouts of peers: none may be zero, silence must be longer than a heartbeat, a stall not "
        "shorter, and the longest pause not shorter than the shortest");
  }
  return {};
}

}  // namespace

class PeerTransport::Implementation {
 public:
  explicit Implementation(PeerTransportConfig config)
      : core_(std::move(config)), acceptor_(core_, [this](NodeId peer) { OnPeer(peer); }) {}

  Result<void> Listen();
  std::string address() const { return acceptor_.address(); }
  void Start(PeerEvents events);
  void Stop();
  void Send(NodeId to, PeerMessageKind kind, std::string_view bytes);
  void SetMembers(const std::map<NodeId, Member>& members);
  Result<void> ReadCertificates();
  void Suggest(NodeId member, const std::string& address);
  PeerTransportStatistics Statistics() const { return core_.tally.Snapshot(); }
  PeerReach ReachOf(NodeId peer) const { return core_.reach.Of(peer); }

 private:
  Result<void> Configure(asio::ssl::context& context) const {
    return ConfigureTls(context, *core_.config.tls, core_.config.identity.node, core_.advertised);
  }
  void Drop(DropCause cause);
  void Flush();
  bool IsPeer(NodeId id, const Member& member) const {
    return id != core_.config.identity.node && !member.peer_address.empty();
  }
  void AdoptMembers(const std::map<NodeId, Member>& members);
  void OnPeer(NodeId peer);
  // Keeps exactly one link to each peer that can be dialled.
  void FitLinks();
  void CloseAll();

  TransportCore core_;
  PeerAcceptor acceptor_;
  std::map<NodeId, std::shared_ptr<PeerLink>> links_;
  std::atomic<bool> has_stopped_ = false;
  std::unique_ptr<server::WorkerPool> thread_;  // Runs `core_.io`. Null unless started.
};

Result<void> PeerTransport::Implementation::Listen() {
  FIRN_TRY(acceptor_.Listen());
  core_.advertised = core_.config.advertise.empty() ? acceptor_.address() : core_.config.advertise;
  if (core_.config.tls) {
    core_.tls.emplace(asio::ssl::context::tlsv13);
    return Configure(*core_.tls);
  }
  return {};
}

void PeerTransport::Implementation::Start(PeerEvents events) {
  core_.events = std::move(events);
  asio::post(core_.io, [this] { acceptor_.Accept(); });
  thread_ = std::make_unique<server::WorkerPool>("firn-peers", 1);
  thread_->Post([this] {
    const auto work = asio::make_work_guard(core_.io);
    core_.io.run();
  });
}

void PeerTransport::Implementation::Stop() {
  if (has_stopped_.exchange(true)) {
    return;
  }
  if (thread_ == nullptr) {
    return;
  }
  asio::post(core_.io, [this] {
    CloseAll();
    core_.io.stop();
  });
  thread_ = nullptr;  // Waits for its task.
}

void PeerTransport::Implementation::CloseAll() {
  acceptor_.Close();
  for (const auto& [id, link] : links_) {
    link->Close();
  }
  links_.clear();
}

void PeerTransport::Implementation::Send(NodeId to, PeerMessageKind kind, std::string_view bytes) {
  if (has_stopped_.load(std::memory_order_relaxed)) {
    return;
  }
  if (bytes.size() > core_.config.frame_bytes_max) {
    Drop(DropCause::kTooLarge);
    core_.Log("peer " + std::to_string(to.value) + ": a message of " +
              std::to_string(bytes.size()) + " bytes is above the limit of a frame, " +
              std::to_string(core_.config.frame_bytes_max));
    return;
  }
  const SendClass send_class = ClassOf(kind);
  const PeerQueues::PushResult result =
      core_.queues.Add({.to = to, .send_class = send_class, .frame = EncodeFrame(kind, bytes)});
  switch (result.pushed) {
    case PeerQueues::Pushed::kTaken: break;
    case PeerQueues::Pushed::kUnknownPeer: Drop(DropCause::kUnknownPeer); break;
    case PeerQueues::Pushed::kFull:
      Drop(send_class == SendClass::kUrgent ? DropCause::kUrgentFull : DropCause::kBulkFull);
      break;
  }
  if (result.is_first) {
    asio::post(core_.io, [this] { Flush(); });
  }
}

void PeerTransport::Implementation::Drop(DropCause cause) {
  core_.tally.Update([&](PeerTransportStatistics& all) { ++all.Of(cause); });
}

void PeerTransport::Implementation::Flush() {
  for (const PeerQueues::Touched& touched : core_.queues.TakeTouched()) {
    const auto link = links_.find(touched.peer);
    if (link == links_.end()) {
      continue;
    }
    link->second->Pump();
    if (touched.has_lost) {
      core_.events.unreachable(touched.peer);
    }
  }
}

void PeerTransport::Implementation::SetMembers(const std::map<NodeId, Member>& members) {
  std::set<NodeId> peers;
  for (const auto& [id, member] : members) {
    if (IsPeer(id, member)) {
      peers.insert(id);
    }
  }
  core_.queues.SetMembers(std::move(peers));
  if (!has_stopped_.load(std::memory_order_relaxed)) {
    asio::post(core_.io, [this, members] { AdoptMembers(members); });
  }
}

void PeerTransport::Implementation::AdoptMembers(const std::map<NodeId, Member>& members) {
  core_.members = members;
  acceptor_.OnMembersChanged();
  FitLinks();
}

Result<void> PeerTransport::Implementation::ReadCertificates() {
  if (!core_.config.tls) {
    return {};
  }
  const auto context = std::make_shared<asio::ssl::context>(asio::ssl::context::tlsv13);
  FIRN_TRY(Configure(*context));
  asio::post(core_.io, [this, context] { core_.tls = std::move(*context); });
  return {};
}

void PeerTransport::Implementation::Suggest(NodeId member, const std::string& address) {
  if (has_stopped_.load(std::memory_order_relaxed)) {
    return;
  }
  asio::post(core_.io, [this, member, address] {
    const auto link = links_.find(member);
    if (std::exchange(core_.sightings[member], address) != address && link != links_.end()) {
      link->second->Nudge();
    }
  });
}

void PeerTransport::Implementation::OnPeer(NodeId peer) {
  FitLinks();
  const auto link = links_.find(peer);
  if (link != links_.end() && acceptor_.IsOpen(peer)) {
    link->second->Nudge();
  }
}

void PeerTransport::Implementation::FitLinks() {
  std::map<NodeId, PeerToDial> wanted = acceptor_.UnknownPeers();
  std::set<NodeId> strangers;
  for (const auto& [id, peer] : wanted) {
    strangers.insert(id);
  }
  core_.queues.SetStrangers(std::move(strangers));
  for (const auto& [id, member] : core_.members) {
    if (IsPeer(id, member)) {
      wanted[id] = {.id = id,
                    .directory = member.directory,
                    .address = member.peer_address,
                    .is_member = true};
    }
  }
  std::erase_if(links_, [&](const auto& entry) {
    const auto peer = wanted.find(entry.first);
    const bool is_kept = peer != wanted.end() && entry.second->Adopt(peer->second);
    if (!is_kept) {
      entry.second->Close();
    }
    return !is_kept;
  });
  for (const auto& [id, peer] : wanted) {
    if (!links_.contains(id)) {
      const auto link = std::make_shared<PeerLink>(core_, peer);
      links_.emplace(id, link);
      link->Dial();
    }
  }
}

Result<std::unique_ptr<PeerTransport>> PeerTransport::Listen(PeerTransportConfig config) {
  FIRN_TRY(Check(config));
  if (config.seed == 0) {
    config.seed = EntropySeed();
  }
  try {
    std::unique_ptr<PeerTransport> transport(
        new PeerTransport(std::make_unique<Implementation>(std::move(config))));
    FIRN_TRY(transport->implementation_->Listen());
    return transport;
  } catch (const std::exception& error) {  // Asio throws if it cannot get a file descriptor.
    return Error{ErrorCode::kIo, std::string("peer transport: ") + error.what()};
  }
}

PeerTransport::PeerTransport(std::unique_ptr<Implementation> implementation)
    : implementation_(std::move(implementation)) {}
PeerTransport::~PeerTransport() { Stop(); }

std::string PeerTransport::address() const { return implementation_->address(); }
void PeerTransport::Start(PeerEvents events) { implementation_->Start(std::move(events)); }
void PeerTransport::Stop() { implementation_->Stop(); }
void PeerTransport::Send(const RaftMessage& message) {
  implementation_->Send(message.to, PeerMessageKind::kRaft, message.bytes);
}
void PeerTransport::Send(const PeerMessage& message) {
  implementation_->Send(message.to, message.kind, message.bytes);
}
void PeerTransport::SetMembers(const std::map<NodeId, Member>& members) {
  implementation_->SetMembers(members);
}
Result<void> PeerTransport::ReadCertificates() { return implementation_->ReadCertificates(); }
void PeerTransport::Suggest(NodeId member, const std::string& address) {
  implementation_->Suggest(member, address);
}
PeerTransportStatistics PeerTransport::Statistics() const { return implementation_->Statistics(); }
PeerReach PeerTransport::ReachOf(NodeId peer) const { return implementation_->ReachOf(peer); }

// --- Peer statistics.

std::string_view Name(DropCause cause) {
  switch (cause) {
    case DropCause::kUnknownPeer: return "unknown_peer";
    case DropCause::kTooLarge: return "too_large";
    case DropCause::kUrgentFull: return "urgent_full";
    case DropCause::kBulkFull: return "bulk_full";
    case DropCause::kUnreachable: return "unreachable";
  }
  return "unknown";
}

std::string_view Name(LossCause cause) {
  switch (cause) {
    case LossCause::kClosed: return "closed";
    case LossCause::kSilent: return "silent";
    case LossCause::kStalled: return "stalled";
    case LossCause::kMalformed: return "malformed";
    case LossCause::kReplaced: return "replaced";
    case LossCause::kCrowdedOut: return "crowded_out";
    case LossCause::kNotNeeded: return "not_needed";
  }
  return "unknown";
}

}  // namespace firn
