// SPDX-License-Identifier: Apache-2.0
#include "peer/peer_acceptor.h"

#include <asio/post.hpp>
#include <bit>
#include <utility>
#include <vector>

#include "base/check.h"
#include "net/bound_endpoints.h"

namespace firn {
namespace {

std::shared_ptr<net::ConnectionLimiter> LimiterFor(std::size_t total) {
  return std::make_shared<net::ConnectionLimiter>(net::ConnectionLimiter::Policy{.total = total});
}

std::function<void()> EvictionOf(std::shared_ptr<IncomingConnection> connection) {
  return [connection = std::move(connection)] {
    connection->Disconnect(LossCause::kCrowdedOut, "evicted to make room for a member");
  };
}

}  // namespace

PeerAcceptor::PeerAcceptor(TransportCore& core, std::function<void(NodeId)> on_change)
    : core_(core),
      on_change_(std::move(on_change)),
      handshake_limiter_(LimiterFor(core.config.handshakes_max)),
      open_limiter_(LimiterFor(core.config.connections_max)) {}

Result<void> PeerAcceptor::Listen() {
  const auto failure = [](const Error& error) {
    return Error{error.code == ErrorCode::kInvalidArgument ? error.code : ErrorCode::kIo,
                 error.context + ": choose another address for peers"};
  };
  Result<net::BoundEndpoints> bound = net::BoundEndpoints::Bind(core_.config.listen);
  if (const Result<void> listening = bound ? bound->Listen() : bound.error(); !listening) {
    return failure(listening.error());
  }
  address_ = bound->address;
  for (net::BoundEndpoints::Socket& socket : bound->sockets) {
    const bool has_tls =
        socket.has_tls_scheme || (!socket.has_plaintext_scheme && core_.listens_with_tls());
    Listener& listener = listeners_.emplace_back(Listener{std::move(socket.bound), has_tls,
                                                          decltype(Listener::acceptor)(core_.io),
                                                          asio::steady_timer(core_.io)});
    listener.acceptor.assign({listener.socket->address().family(), 0},
                             listener.socket->descriptor());
  }
  return {};
}

void PeerAcceptor::Accept() {
  for (Listener& listener : listeners_) {
    AcceptOn(listener);
  }
}

void PeerAcceptor::AcceptOn(Listener& listener) {
  listener.acceptor.async_accept(
      [this, &listener](const asio::error_code& error, PeerSocket socket) {
        if (is_closed_) {
          return;
        }
        if (error) {
          core_.stats.Update([](PeerTransportStatistics& all) { ++all.accept_failures; });
          PauseAccepting(listener);
          return;
        }
        StartHandshake(std::move(socket), listener.has_tls);
        AcceptOn(listener);
      });
}

// Most failures, especially running out of file descriptors, would recur immediately.
void PeerAcceptor::PauseAccepting(Listener& listener) {
  listener.timer.expires_after(core_.config.accept_pause);
  listener.timer.async_wait([this, &listener](const asio::error_code&) {
    if (!is_closed_) {
      AcceptOn(listener);
    }
  });
}

void PeerAcceptor::CloseListeners() {
  for (Listener& listener : listeners_) {
    asio::error_code ignored;
    listener.acceptor.release(ignored);
    listener.socket.reset();
  }
}

void PeerAcceptor::StartHandshake(PeerSocket socket, bool has_tls) {
  const auto connection =
      std::make_shared<IncomingConnection>(core_, std::move(socket), has_tls, *this);
  const auto evict = [connection] {
    connection->Refuse(HandshakeError::kTooMany, "too many pending handshakes");
  };
  auto slot = handshake_limiter_->Admit({.evict = evict});
  FIRN_CHECK(slot != nullptr);  // Any pending handshake may be evicted.
  handshakes_.push_back({connection, std::move(slot)});
  connection->Start();
}

std::optional<Refused> PeerAcceptor::Admit(IncomingConnection& connection) {
  const auto shared = std::static_pointer_cast<IncomingConnection>(connection.shared_from_this());
  std::optional<Refused> refused =
      connection.hello().channel == PeerChannel::kData ? AdmitData(shared) : AdmitControl(shared);
  if (!refused) {
    std::erase_if(handshakes_, [&](const Admitted& other) { return other.connection == shared; });
  }
  return refused;
}

std::optional<Refused> PeerAcceptor::AdmitData(const Connection& connection) {
  const NodeId peer = connection->hello().from;
  const Connection replaced = IsOpen(peer) ? open_.at(peer).connection : nullptr;
  if (auto refused =
          replaced ? CheckDuplicate(connection->hello(), replaced->hello()) : std::nullopt) {
    return refused;
  }
  if (std::optional<Refused> refused = CheckAddress(connection->hello())) {
    return refused;
  }
  if (replaced) {
    replaced->Disconnect(LossCause::kReplaced, "the peer reconnected");
  }
  auto slot = open_limiter_->Admit({.evict = EvictionOf(connection),
                                    .rank = peer.value,
                                    .may_evict = core_.members.contains(peer)});
  if (slot == nullptr) {
    return TooMany();
  }
  open_[peer] = {connection, std::move(slot)};
  ProtectIfMember(peer);
  const std::string& address = connection->hello().address;
  core_.reach.Update(peer, [&](PeerReach& reach) {
    reach.has_incoming = true;
    reach.advertised = address;
  });
  if (!address.empty()) {
    core_.fallback_addresses[peer] = address;
  }
  if (connection->hello().listens_in_plaintext) {
    core_.plaintext_peers.insert(peer);
  } else {
    core_.plaintext_peers.erase(peer);
  }
  AnnounceChange(peer);
  return std::nullopt;
}

// The data connection has passed the checks for copies, and is closed if the membership
// contradicts it.
std::optional<Refused> PeerAcceptor::AdmitControl(const Connection& connection) {
  const Hello& hello = connection->hello();
  const auto data = open_.find(hello.from);
  if (data == open_.end() || data->second.connection->hello().address != hello.address ||
      data->second.connection->hello().directory != hello.directory) {
    return Refused{HandshakeError::kTooMany, NodeLabel(hello.from) + " has no data connection"};
  }
  CloseControl(hello.from, LossCause::kReplaced, "the peer reconnected");
  auto slot = open_limiter_->Admit(
      {.evict = EvictionOf(connection), .rank = UINT64_MAX, .may_evict = false});
  if (slot == nullptr) {
    return TooMany();
  }
  controls_[hello.from] = {connection, std::move(slot)};
  return std::nullopt;
}

Refused PeerAcceptor::TooMany() const {
  return {HandshakeError::kTooMany,
          "all " + std::to_string(core_.config.connections_max) + " peer connections are in use"};
}

void PeerAcceptor::CloseControl(NodeId peer, LossCause cause, const std::string& text) {
  if (const auto control = controls_.find(peer); control != controls_.end()) {
    const Connection connection = control->second.connection;
    connection->Disconnect(cause, text);
  }
}

// A peer that has moved is gone from its old address. If it is still connected there while another
// node claims its identity, its directory was copied.
std::optional<Refused> PeerAcceptor::CheckDuplicate(const Hello& hello, const Hello& older) const {
  if (hello.address == older.address || core_.reach.Of(hello.from).address != older.address) {
    return std::nullopt;
  }
  return Refused{HandshakeError::kSenderDirectory,
                 NodeLabel(hello.from) + " is at " + older.address + ", but a node at " +
                     hello.address +
                     " has the same id: two nodes have a copy of the same directory; stop one"};
}

// Every release redials after this refusal, and takes it for a transient one.
std::optional<Refused> PeerAcceptor::CheckAddress(const Hello& hello) {
  const auto member = core_.members.find(hello.from);
  if (member != core_.members.end() && member->second.peer_address == hello.address) {
    approved_.erase(hello.from);
    return std::nullopt;
  }
  if (!core_.events.unregistered || core_.members.empty() ||
      (approved_.contains(hello.from) && approved_.at(hello.from) == hello.address)) {
    return std::nullopt;
  }
  core_.events.unregistered(hello.from, hello.address);
  return Refused{HandshakeError::kTooMany, NodeLabel(hello.from) + " is not registered at " +
                                               hello.address + ": checking that it is not a copy"};
}

void PeerAcceptor::ProtectIfMember(NodeId peer) {
  net::ConnectionLimiter::Slot& slot = *open_.at(peer).slot;
  core_.members.contains(peer) ? slot.MarkBusy() : slot.MarkIdle();
}

void PeerAcceptor::Remove(IncomingConnection& connection) {
  std::erase_if(handshakes_,
                [&](const Admitted& other) { return other.connection.get() == &connection; });
  const auto is_it = [&](const auto& entry) {
    return entry.second.connection.get() == &connection;
  };
  std::erase_if(controls_, is_it);
  if (std::erase_if(open_, is_it)) {
    const NodeId peer = connection.hello().from;
    CloseControl(peer, LossCause::kNotNeeded, "its data connection ended");
    core_.reach.Update(peer, [](PeerReach& reach) { reach.has_incoming = false; });
    AnnounceChange(peer);
  }
}

// Deferred, because the connection is still changing state.
void PeerAcceptor::AnnounceChange(NodeId peer) {
  asio::post(core_.io, [this, peer] {
    if (!is_closed_) {
      on_change_(peer);
    }
  });
}

std::map<NodeId, PeerToDial> PeerAcceptor::UnknownPeers() const {
  std::map<NodeId, PeerToDial> non_members;
  for (const auto& [id, admitted] : open_) {
    const Hello& hello = admitted.connection->hello();
    if (!core_.members.contains(id) && hello.to_member && !hello.address.empty()) {
      non_members[id] = {.id = id, .directory = hello.directory, .address = hello.address};
    }
  }
  return non_members;
}

void PeerAcceptor::OnMembersChanged() {
  std::vector<Connection> wrong;
  for (const auto& [id, admitted] : open_) {
    ProtectIfMember(id);
    const auto member = core_.members.find(id);
    if (member != core_.members.end() && !member->second.directory.empty() &&
        member->second.directory != admitted.connection->hello().directory) {
      wrong.push_back(admitted.connection);
    }
  }
  for (const Connection& connection : wrong) {
    connection->Disconnect(LossCause::kNotNeeded, "the member's directory id changed");
  }
}

void PeerAcceptor::Close() {
  is_closed_ = true;
  CloseListeners();
  while (!handshakes_.empty()) {
    const Connection connection = handshakes_.front().connection;
    connection->Refuse(HandshakeError::kUnreachable, "this node is stopping");
  }
  while (!open_.empty()) {
    const Connection connection = open_.begin()->second.connection;
    connection->Disconnect(LossCause::kNotNeeded, "this node is stopping");
  }
}

// Anyone can trigger refusals, so log only the 1st, 2nd, 4th, ... of each kind.
void PeerAcceptor::Report(HandshakeError why, const std::string& text) {
  const std::uint64_t count = core_.stats.Snapshot().Incoming(why);
  // A founder dials the nodes that wait for it.
  const bool is_expected =
      why == HandshakeError::kOtherCluster && core_.config.identity.cluster == 0;
  if (std::has_single_bit(count) && !is_closed_ && !is_expected) {
    core_.Log("connection from " + text + " (" + std::string(Name(why)) + ", " +
                  std::to_string(count) + " so far)",
              NeedsOperator(why));
  }
}

}  // namespace firn
