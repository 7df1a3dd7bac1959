// SPDX-License-Identifier: Apache-2.0
// The receiving side of the peer transport: the listener and its accepted connections.
#pragma once

#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "firn/result.h"
#include "replica/peer/outgoing.h"
#include "replica/peer/stream.h"
#include "replica/peer/wire.h"

namespace firn {

// --- Incoming connection.
//
// Performs the TLS handshake, answers the dialler's hello, then reads frames. Until the hello is
// accepted, it buffers one bounded message and enforces a deadline. A call counts as a handshake
// until it is answered. Runs on the transport's thread.

class PeerAcceptor;

class IncomingConnection final : public PeerStream {
 public:
  IncomingConnection(TransportCore& core, asio::ip::tcp::socket socket, PeerAcceptor& acceptor);

  void Start();
  // Closes an open connection.
  void Disconnect(LossCause cause, const std::string& text);
  void Refuse(HandshakeError why, const std::string& text) override;

  const Hello& hello() const { return hello_; }  // Valid once open.

 private:
  void OnCall(const Preamble& preamble);
  void SendReply(const std::string& reply);
  void OnHello(std::uint32_t version);
  Answer AnswerTo(const Hello& hello);
  void SendAnswer(const Answer& answer);
  void Read();
  void OnRead(std::string_view bytes);
  void StartIdleTimer();
  void End();

  PeerAcceptor& acceptor_;
  std::string from_;         // The other side's address, for the log.
  bool is_open_ = false;     // Admitted; the answer may still be in flight.
  bool is_reading_ = false;  // Reading frames.
  bool has_read_ = false;    // Data arrived since the timer was last set.
  Hello hello_;
  FrameDecoder decoder_;
};

// --- Peer acceptor.
//
// Accepts connections and bounds their number. In a flood, the oldest pending handshake is evicted,
// so a real peer, which needs only a round trip, still gets through. A peer that reconnects
// replaces its old connection, and members evict non-members. Runs on the transport's thread,
// except for Listen and address.

class PeerAcceptor {
 public:
  // `on_change` is called asynchronously when a peer connects or disconnects.
  PeerAcceptor(TransportCore& core, std::function<void(NodeId)> on_change);

  Result<void> Listen();
  std::string address() const { return address_; }

  void Accept();
  // Closes connections that contradict the new membership.
  void OnMembersChanged();
  // Connected peers that are not in the local membership, but consider this node a member and have
  // advertised an address.
  std::map<NodeId, PeerToDial> UnknownPeers() const;
  bool IsOpen(NodeId peer) const { return open_.contains(peer); }
  void Close();

 private:
  friend class IncomingConnection;
  using Connection = std::shared_ptr<IncomingConnection>;

  asio::error_code ListenOn(const asio::ip::tcp::endpoint& wanted);
  void StartHandshake(asio::ip::tcp::socket socket);
  void PauseAccepting();
  // Admits or refuses the peer. An admitted connection counts as open.
  std::optional<Refused> Admit(IncomingConnection& connection);
  std::optional<Refused> CheckDuplicate(const Hello& hello, const Hello& older) const;
  bool MakeRoomFor(NodeId peer);
  void Remove(IncomingConnection& connection);
  void AnnounceChange(NodeId peer);
  void Report(HandshakeError why, const std::string& text);

  TransportCore& core_;
  const std::function<void(NodeId)> on_change_;
  asio::ip::tcp::acceptor acceptor_;
  asio::steady_timer timer_;
  std::string address_;
  bool is_closed_ = false;
  std::list<Connection> handshakes_;  // Oldest first.
  std::map<NodeId, Connection> open_;
};

}  // namespace firn
