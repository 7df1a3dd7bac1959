// SPDX-License-Identifier: Apache-2.0
#include "replica/peer/peer_acceptor.h"

#include <fcntl.h>
#include <asio/post.hpp>

#include <bit>
#include <utility>
#include <vector>

#include "base/check.h"
#include "net/network_address.h"

namespace firn {
namespace {

using asio::ip::tcp;

std::shared_ptr<server::ConnectionLimiter> LimiterFor(std::size_t total) {
  return std::make_shared<server::ConnectionLimiter>(
      server::ConnectionLimiter::Policy{.total = total});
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
      acceptor_(core.io),
      timer_(core.io),
      handshake_limiter_(LimiterFor(core.config.handshakes_max)),
      open_limiter_(LimiterFor(core.config.connections_max)) {}

// Binds to the first available address. A name may also resolve to others, such as ::1 without
// IPv6.
Result<void> PeerAcceptor::Listen() {
  FIRN_TRY_ASSIGN(const NetworkAddress address, ParseNetworkAddress(core_.config.listen));
  asio::error_code error;
  tcp::resolver resolver(core_.io.get_executor());
  const auto found =
      resolver.resolve(address.host, std::to_string(address.port), tcp::resolver::passive, error);
  if (error || found.empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 "address " + core_.config.listen + " for peers: " + error.message()};
  }
  for (const auto& entry : found) {
    error = ListenOn(entry.endpoint());
    if (error != asio::error::address_family_not_supported &&
        error != std::errc::address_not_available) {
      break;
    }
  }
  if (error) {
    return Error{ErrorCode::kIo, "listen for peers on " + core_.config.listen + ": " +
                                     error.message() + ": choose another address"};
  }
  static_cast<void>(::fcntl(acceptor_.native_handle(), F_SETFD, FD_CLOEXEC));
  const tcp::endpoint bound = acceptor_.local_endpoint(error);
  address_ = Format({.host = bound.address().to_string(), .port = bound.port()});
  return {};
}

asio::error_code PeerAcceptor::ListenOn(const tcp::endpoint& wanted) {
  asio::error_code error;
  acceptor_.close(error);
  acceptor_.open(wanted.protocol(), error);
  if (!error) {
    acceptor_.set_option(tcp::acceptor::reuse_address(true), error);
  }
  if (!error) {
    acceptor_.bind(wanted, error);
  }
  if (!error) {
    acceptor_.listen(tcp::acceptor::max_listen_connections, error);
  }
  return error;
}

void PeerAcceptor::Accept() {
  acceptor_.async_accept([this](const asio::error_code& error, tcp::socket socket) {
    if (is_closed_) {
      return;
    }
    if (error) {
      core_.stats.Update([](PeerTransportStatistics& all) { ++all.accept_failures; });
      PauseAccepting();
      return;
    }
    StartHandshake(std::move(socket));
    Accept();
  });
}

// Most failures, especially running out of file descriptors, would recur immediately.
void PeerAcceptor::PauseAccepting() {
  timer_.expires_after(core_.config.accept_pause);
  timer_.async_wait([this](const asio::error_code&) {
    if (!is_closed_) {
      Accept();
    }
  });
}

void PeerAcceptor::StartHandshake(tcp::socket socket) {
  const auto connection = std::make_shared<IncomingConnection>(core_, std::move(socket), *this);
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
  if (const auto older = open_.find(peer); older != open_.end()) {
    const Connection replaced = older->second.connection;
    if (std::optional<Refused> duplicate = CheckDuplicate(connection->hello(), replaced->hello())) {
      return duplicate;
    }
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

void PeerAcceptor::ProtectIfMember(NodeId peer) {
  server::ConnectionLimiter::Slot& slot = *open_.at(peer).slot;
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
  asio::error_code ignored;
  acceptor_.close(ignored);
  timer_.cancel();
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
  if (std::has_single_bit(count) && !is_closed_) {
    core_.Log("connection from " + text + " (" + std::string(Name(why)) + ", " +
                  std::to_string(count) + " so far)",
              NeedsOperator(why));
  }
}

}  // namespace firn
