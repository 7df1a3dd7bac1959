// SPDX-License-Identifier: Apache-2.0
//
// One attempt to reach a peer: resolve, connect, TLS, handshake, then send frames. It is never
// reopened. Runs on the transport's thread, but any thread may use its FrameWriter.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "peer/frame_writer.h"
#include "peer/handshake.h"
#include "peer/peer_statistics.h"
#include "peer/peer_stream.h"

namespace firn {

struct PeerToDial {
  NodeId id;
  std::string directory;                       // Empty when not known.
  std::string address;                         // "host:port" or "unix://PATH"
  std::vector<std::string> other_addresses{};  // Of its further peer URLs.
  bool is_member = false;                      // False if this node does not list it.
  bool has_tls = false;                        // PeerLink chooses it for each attempt.

  friend bool operator==(const PeerToDial&, const PeerToDial&) = default;
};

// Why a connection or an attempt ended.
struct ConnectionEnd {
  std::string reason;
  std::optional<HandshakeError> refusal{};  // If it never opened.
  bool is_reset = false;                    // It was open, and the peer or the network closed it.
  bool was_connected = false;               // Something listens at the address.
};

class PeerLink;

class OutgoingConnection final : public PeerStream {
 public:
  // `link` must call Close before it is destroyed.
  OutgoingConnection(TransportCore& core, const PeerToDial& peer, PeerChannel channel,
                     PeerLink& link);

  // Connects to `endpoint` if there is one, and otherwise resolves the peer's address.
  void Dial(const std::optional<PeerEndpoint>& endpoint);
  void Close();

  // Null until the connection opens.
  const std::shared_ptr<FrameWriter>& writer() const { return writer_; }
  // Where it is connected. Nothing if it is not.
  std::optional<PeerEndpoint> endpoint() const;

 private:
  void SendHello();
  void OnPreamble(const Preamble& preamble);
  void OnAnswer();
  void Open();
  void WatchForEnd();
  void OnWriterPaused(const std::error_code& error);
  void OnHeartbeat();

  void Refuse(HandshakeError why, const std::string& text) override;
  void Disconnect(LossCause cause, const std::string& text);
  void OnIoError(const asio::error_code& error);
  void OnStalled();
  void End(const ConnectionEnd& end);

  const NodeId peer_;
  const std::string address_;
  const Hello hello_;
  PeerLink* link_;  // Null after Close.
  bool is_open_ = false;

  std::shared_ptr<FrameWriter> writer_;
  bool is_waiting_for_room_ = false;
  std::chrono::milliseconds stalled_{0};
};

}  // namespace firn
