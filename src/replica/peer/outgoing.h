// SPDX-License-Identifier: Apache-2.0
//
// One attempt to reach a peer, and the connection that comes of it: look up the name, connect, TLS,
// handshake, then frames until it ends, which it does once and for all. Belongs to the thread of
// the transport.
#pragma once

#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "replica/peer/stream.h"
#include "replica/peer/transport_core.h"
#include "replica/peer/wire.h"

namespace firn {

// --- Outgoing connection.

struct PeerToDial {
  NodeId id;
  std::string directory;   // Empty when not known.
  std::string address;     // "host:port"
  bool is_member = false;  // Otherwise a stranger, who has dialled this node.

  friend bool operator==(const PeerToDial&, const PeerToDial&) = default;
};

class OutgoingConnection : public std::enable_shared_from_this<OutgoingConnection> {
 public:
  struct Callbacks {
    std::function<void()> opened;
    // At most once, and never after Close.
    std::function<void(const std::string& reason, bool is_refusal)> ended;
  };

  OutgoingConnection(TransportCore& core, const PeerToDial& peer, Callbacks callbacks);

  void Dial();
  // Sends what waits in the peer's queue, if it is open and does not do so already.
  void Pump();
  void Close();

 private:
  // A handler of this connection that does nothing once it has ended.
  template <typename Handler>
  auto Unended(Handler handler) {
    return [self = shared_from_this(), handler = std::move(handler)](auto&&... arguments) {
      if (!self->has_ended_) {
        handler(std::forward<decltype(arguments)>(arguments)...);
      }
    };
  }

  void Connect(const asio::ip::tcp::resolver::results_type& endpoints);
  void SayHello();
  void ReadAnswer();
  void OnPreamble();
  void OnAnswer();
  void Open();
  void WatchForEnd();
  void Write();
  void OnWritten(std::size_t bytes);
  void BeatLater();
  void Beat();

  void Refuse(HandshakeError why, const std::string& text);
  void FailHandshake(const std::string& doing, const asio::error_code& error);
  void Lose(LossCause cause, const std::string& text);
  void LoseBy(const asio::error_code& error);
  void LoseStalled();
  void End(const std::string& reason, bool is_refusal = false);

  TransportCore& core_;
  const NodeId peer_;
  const std::string address_;
  const Hello hello_;
  Callbacks callbacks_;

  PeerStream stream_;
  asio::ip::tcp::resolver resolver_;
  asio::steady_timer timer_;  // The deadline of the handshake, later the heartbeat.
  bool is_open_ = false;
  bool has_ended_ = false;

  std::string spoken_;  // The hello, while it is written.
  std::string heard_;   // What the other side says in the handshake.
  std::deque<std::string> frames_;
  std::size_t sent_ = 0;  // Bytes of the first frame that are on their way.
  std::vector<asio::const_buffer> buffers_;
  bool is_writing_ = false;
  bool has_moved_ = false;  // Bytes, since the last beat.
  std::chrono::milliseconds stalled_{0};
};

// --- Peer link.
//
// Keeps one peer dialled: when a connection ends or cannot be made, another is tried after a pause
// that doubles with each failure, with jitter, and begins anew once a connection has held for a
// while. A peer that is not at its address is looked for where it was last seen, in turn with that
// one. Whatever waited for a connection that failed is dropped, and Raft is told. Belongs to the
// thread of the transport.

class PeerLink : public std::enable_shared_from_this<PeerLink> {
 public:
  PeerLink(TransportCore& core, PeerToDial peer);

  // Goes on for what the peer is by now. False: another link has to be made.
  bool Adopt(const PeerToDial& peer);
  void Dial();
  // What waits in the peer's queue may go.
  void Pump();
  // The peer has shown that it lives, or where: what waits for the next attempt does so no longer.
  void Nudge();
  void Close();

 private:
  std::string NextAddress() const;
  void OnOpened();
  void OnEnded(const std::string& reason, bool is_refusal);
  void NoteEnd();
  void DialLater();
  void Report(const std::string& what, bool is_refusal = false);

  TransportCore& core_;
  PeerToDial peer_;
  std::string dialled_;                             // The address of the latest attempt.
  std::shared_ptr<OutgoingConnection> connection_;  // Null between attempts.
  asio::steady_timer timer_;  // Until the next attempt; or until an open connection has held.
  std::chrono::milliseconds pause_;
  std::map<std::string, std::string> reported_;  // By address, what the log was told last.
  bool is_open_ = false;
  bool is_closed_ = false;
};

}  // namespace firn
