// SPDX-License-Identifier: Apache-2.0
//
// A connection that was accepted: TLS, the dialler's hello, the answer, then frames until it ends.
// Nothing is kept of what it sends before its hello was found good but a kilobyte, and all that has
// a deadline. Belongs to the thread of the transport.
#pragma once

#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "firn/result.h"
#include "replica/peer/outgoing.h"
#include "replica/peer/stream.h"
#include "replica/peer/transport_core.h"
#include "replica/peer/wire.h"

namespace firn {

// --- Incoming connection.

class IncomingConnection : public std::enable_shared_from_this<IncomingConnection> {
 public:
  struct Callbacks {
    // Whether there is room for this peer; if so, the connection counts as open from now on.
    std::function<std::optional<Refused>(IncomingConnection&)> admit;
    std::function<void(IncomingConnection&)> ended;  // Once, whether it was open or not.
    std::function<void(HandshakeError, const std::string& text)> refused;  // Before `ended`.
  };

  IncomingConnection(TransportCore& core, asio::ip::tcp::socket socket, Callbacks callbacks);

  void Start();
  // Of one that is open.
  void Lose(LossCause cause, const std::string& text);
  // Of one that is not open yet.
  void Refuse(HandshakeError why, const std::string& text);

  bool is_open() const { return is_open_; }
  const Hello& hello() const { return hello_; }  // Once it is open.

 private:
  template <typename Handler>
  auto Unended(Handler handler) {
    return [self = shared_from_this(), handler = std::move(handler)](auto&&... arguments) {
      if (!self->has_ended_) {
        handler(std::forward<decltype(arguments)>(arguments)...);
      }
    };
  }

  void ReadHello();
  void OnPreamble();
  void OnHello();
  Answer AnswerTo(const Hello& hello);
  void SendAnswer(const Answer& answer);
  void Open();
  void Read();
  void OnRead(std::string_view bytes);
  void WatchForSilence();

  void FailHandshake(const std::string& doing, const asio::error_code& error);
  void End();

  TransportCore& core_;
  Callbacks callbacks_;
  PeerStream stream_;
  asio::steady_timer timer_;  // The deadline of the handshake, later of silence.
  std::string from_;          // The other side's address, for the log.
  bool is_open_ = false;      // It was let in; the answer may still be on its way.
  bool is_reading_ = false;   // Frames.
  bool has_ended_ = false;
  bool has_heard_ = false;  // Anything, since the timer was last set.

  std::string heard_;
  std::string spoken_;  // The answer, while it is written.
  Hello hello_;
  FrameDecoder decoder_;
  std::vector<char> buffer_;
};

// --- Peer acceptor.
//
// Takes the port, accepts, and keeps what was accepted within bounds: a flood of connections that
// say nothing turns out the oldest of its kind, so that a peer, which needs a round trip, gets
// through; a peer that dials anew replaces itself; strangers make room for members. Belongs to the
// thread of the transport, but for Listen and address.

class PeerAcceptor {
 public:
  // `on_change` is called, soon, when a peer has been let in or has gone.
  PeerAcceptor(TransportCore& core, std::function<void(NodeId)> on_change);

  Result<void> Listen();
  std::string address() const { return address_; }

  void Accept();
  // Ends what the members of now make wrong.
  void OnMembersChanged();
  // Who has dialled this node as a member, is none as far as is known here, and has said where it
  // can be dialled.
  std::map<NodeId, PeerToDial> UnknownPeers() const;
  bool IsOpen(NodeId peer) const { return open_.contains(peer); }
  void Close();

 private:
  using Connection = std::shared_ptr<IncomingConnection>;

  Result<std::vector<asio::ip::tcp::endpoint>> FindEndpoints() const;
  asio::error_code ListenOn(const asio::ip::tcp::endpoint& wanted);
  void Welcome(asio::ip::tcp::socket socket);
  void PauseAccepting();
  std::optional<Refused> Admit(IncomingConnection& connection);
  std::optional<Refused> CheckTwin(const Hello& hello, const Hello& older) const;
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
  std::list<Connection> handshakes_;  // In the order in which they came.
  std::map<NodeId, Connection> open_;
};

}  // namespace firn
