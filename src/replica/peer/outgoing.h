// SPDX-License-Identifier: Apache-2.0
// The sending side of the peer transport: connections to peers, and the links that redial them.
// Runs on the transport's thread.
#pragma once

#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "replica/peer/stream.h"
#include "replica/peer/wire.h"

namespace firn {

// --- Outgoing connection.
//
// One attempt: resolve, connect, TLS, handshake, then send frames. It is never reopened.

struct PeerToDial {
  NodeId id;
  std::string directory;   // Empty when not known.
  std::string address;     // "host:port"
  bool is_member = false;  // False for a non-member that has dialled this node.

  friend bool operator==(const PeerToDial&, const PeerToDial&) = default;
};

class PeerLink;

class OutgoingConnection final : public PeerStream {
 public:
  // `link` must call Close before it is destroyed.
  OutgoingConnection(TransportCore& core, const PeerToDial& peer, PeerLink& link);

  void Dial();
  // Starts sending the peer's queued frames, if the connection is open and idle.
  void Pump();
  void Close();

 private:
  void SendHello();
  void OnPreamble(const Preamble& preamble);
  void OnAnswer();
  void Open();
  void WatchForEnd();
  void Write();
  void OnWritten(std::size_t bytes);
  void OnHeartbeat();

  void Refuse(HandshakeError why, const std::string& text) override;
  void Disconnect(LossCause cause, const std::string& text);
  void OnIoError(const asio::error_code& error);
  void OnStalled();
  void End(const std::string& reason, bool is_refusal = false);

  const NodeId peer_;
  const std::string address_;
  const Hello hello_;
  PeerLink* link_;  // Null after Close.
  bool is_open_ = false;

  std::deque<std::string> frames_;
  std::size_t sent_ = 0;  // Bytes of the first frame already written.
  std::vector<asio::const_buffer> buffers_;
  bool is_writing_ = false;
  bool has_written_ = false;  // Bytes were written since the last OnHeartbeat.
  std::chrono::milliseconds stalled_{0};
};

// --- Peer link.
//
// Keeps one peer connected. Redials with exponential backoff and jitter, which resets once a
// connection is stable. Attempts alternate between the peer's registered and last seen addresses.
// When a connection fails, its queued frames are dropped and Raft is notified.

class PeerLink : public std::enable_shared_from_this<PeerLink> {
 public:
  PeerLink(TransportCore& core, PeerToDial peer);

  // Updates the peer's details. Returns false if they need a new link.
  bool Adopt(const PeerToDial& peer);
  void Dial();
  // Sends the peer's queued frames.
  void Pump();
  // Skips the backoff, because the peer is known to be up or has a new address.
  void RedialNow();
  void Close();

 private:
  friend class OutgoingConnection;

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
  asio::steady_timer timer_;  // Until the next attempt, or until the connection counts as stable.
  std::chrono::milliseconds backoff_;
  std::map<std::string, std::string> reported_;  // The last message logged per address.
  bool is_open_ = false;
  bool is_closed_ = false;
};

}  // namespace firn
