// SPDX-License-Identifier: Apache-2.0

#include "replica/peer/peer_acceptor.h"

#include <fcntl.h>
#include <asio/post.hpp>

#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

#include "base/check.h"
#include "net/network_address.h"

namespace firn {

using asio::ip::tcp;

PeerAcceptor::PeerAcceptor(TransportCore& core, std::function<void(NodeId)> on_change)
    : core_(core), on_change_(std::move(on_change)), acceptor_(core.io), timer_(core.io) {}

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
  if (handshakes_.size() >= core_.config.handshakes_max) {
    const Connection oldest = handshakes_.front();
    oldest->Refuse(HandshakeError::kTooMany, "too many pending handshakes");
  }
  handshakes_.push_back(std::make_shared<IncomingConnection>(core_, std::move(socket), *this));
  handshakes_.back()->Start();
}

std::optional<Refused> PeerAcceptor::Admit(IncomingConnection& connection) {
  const NodeId peer = connection.hello().from;
  const auto older = open_.find(peer);
  if (older != open_.end()) {
    if (std::optional<Refused> duplicate =
            CheckDuplicate(connection.hello(), older->second->hello())) {
      return duplicate;
    }
    const Connection replaced = older->second;
    replaced->Disconnect(LossCause::kReplaced, "the peer reconnected");
  } else if (!MakeRoomFor(peer)) {
    return Refused{HandshakeError::kTooMany, "all " + std::to_string(core_.config.connections_max) +
                                                 " peer connections are in use"};
  }
  open_[peer] = std::static_pointer_cast<IncomingConnection>(connection.shared_from_this());
  const std::string& address = connection.hello().address;
  core_.reach.Update(peer, [&](PeerReach& reach) {
    reach.has_incoming = true;
    reach.advertised = address;
  });
  if (!address.empty()) {
    core_.fallback_addresses[peer] = address;
  }
  std::erase_if(handshakes_, [&](const Connection& other) { return other.get() == &connection; });
  AnnounceChange(peer);
  return std::nullopt;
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

bool PeerAcceptor::MakeRoomFor(NodeId peer) {
  if (open_.size() < core_.config.connections_max) {
    return true;
  }
  const auto non_member = std::ranges::find_if(
      open_, [&](const auto& entry) { return !core_.members.contains(entry.first); });
  if (!core_.members.contains(peer) || non_member == open_.end()) {
    return false;
  }
  const Connection crowded_out = non_member->second;
  crowded_out->Disconnect(LossCause::kCrowdedOut, "evicted to make room for a member");
  return true;
}

void PeerAcceptor::Remove(IncomingConnection& connection) {
  std::erase_if(handshakes_, [&](const Connection& other) { return other.get() == &connection; });
  if (std::erase_if(open_, [&](const auto& entry) { return entry.second.get() == &connection; })) {
    const NodeId peer = connection.hello().from;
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
  for (const auto& [id, connection] : open_) {
    const Hello& hello = connection->hello();
    if (!core_.members.contains(id) && hello.to_member && !hello.address.empty()) {
      non_members[id] = {.id = id, .directory = hello.directory, .address = hello.address};
    }
  }
  return non_members;
}

void PeerAcceptor::OnMembersChanged() {
  std::vector<Connection> wrong;
  for (const auto& [id, connection] : open_) {
    const auto member = core_.members.find(id);
    if (member != core_.members.end() && !member->second.directory.empty() &&
        member->second.directory != connection->hello().directory) {
      wrong.push_back(connection);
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
    const Connection connection = handshakes_.front();
    connection->Refuse(HandshakeError::kUnreachable, "this node is stopping");
  }
  while (!open_.empty()) {
    const Connection connection = open_.begin()->second;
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
