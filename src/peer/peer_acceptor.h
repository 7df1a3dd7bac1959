// SPDX-License-Identifier: Apache-2.0
//
// Accepts connections and bounds their number. In a flood, the oldest pending handshake is evicted,
// so a real peer, which needs only a round trip, still gets through. A peer that reconnects
// replaces its old connection, and members evict non-members. A control connection needs its peer's
// data connection, and is evicted before any member's data connection. Runs on the transport's
// thread, except for Listen and address.
#pragma once

#include <asio/basic_socket_acceptor.hpp>
#include <asio/generic/stream_protocol.hpp>
#include <asio/steady_timer.hpp>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "firn/result.h"
#include "net/bound_socket.h"
#include "net/connection_limiter.h"
#include "peer/handshake.h"
#include "peer/incoming_connection.h"
#include "peer/outgoing_connection.h"

namespace firn {

class PeerAcceptor {
 public:
  // `on_change` is called asynchronously when a peer connects or disconnects.
  PeerAcceptor(TransportCore& core, std::function<void(NodeId)> on_change);
  ~PeerAcceptor() { CloseListeners(); }
  PeerAcceptor(const PeerAcceptor&) = delete;
  PeerAcceptor& operator=(const PeerAcceptor&) = delete;

  Result<void> Listen();
  std::string address() const { return address_; }

  void Accept();
  // Closes connections that contradict the new membership.
  void OnMembersChanged();
  // Connected peers that are not in the local membership, but consider this node a member and have
  // advertised an address.
  std::map<NodeId, PeerToDial> UnknownPeers() const;
  bool IsOpen(NodeId peer) const { return open_.contains(peer); }
  void Approve(NodeId peer, const std::string& address) { approved_[peer] = address; }
  void Close();

  // For its connections.

  // Admits or refuses the peer. An admitted connection counts as open.
  std::optional<Refused> Admit(IncomingConnection& connection);
  void Remove(IncomingConnection& connection);
  void Report(HandshakeError why, const std::string& text);

 private:
  using Connection = std::shared_ptr<IncomingConnection>;
  struct Admitted {
    Connection connection;
    std::unique_ptr<net::ConnectionLimiter::Slot> slot;
  };
  struct Listener {
    std::optional<net::BoundSocket> socket;  // Owns the descriptor. Empty once it is closed.
    bool has_tls;
    asio::basic_socket_acceptor<asio::generic::stream_protocol> acceptor;
    asio::steady_timer timer;
  };

  void AcceptOn(Listener& listener);
  void PauseAccepting(Listener& listener);
  void CloseListeners();
  void StartHandshake(PeerSocket socket, bool has_tls);
  std::optional<Refused> AdmitData(const Connection& connection);
  std::optional<Refused> AdmitControl(const Connection& connection);
  Refused TooMany() const;
  void CloseControl(NodeId peer, LossCause cause, const std::string& text);
  std::optional<Refused> CheckDuplicate(const Hello& hello, const Hello& older) const;
  std::optional<Refused> CheckAddress(const Hello& hello);
  void ProtectIfMember(NodeId peer);
  void AnnounceChange(NodeId peer);

  TransportCore& core_;
  const std::function<void(NodeId)> on_change_;
  std::list<Listener> listeners_;
  std::string address_;
  bool is_closed_ = false;
  const std::shared_ptr<net::ConnectionLimiter> handshake_limiter_;  // All are idle.
  const std::shared_ptr<net::ConnectionLimiter> open_limiter_;       // Members' data is busy.
  std::list<Admitted> handshakes_;
  std::map<NodeId, Admitted> open_;  // Data connections.
  std::map<NodeId, Admitted> controls_;
  std::map<NodeId, std::string> approved_;
};

}  // namespace firn
