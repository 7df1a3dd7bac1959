// SPDX-License-Identifier: Apache-2.0
//
// Keeps one peer connected: first for data, and while that connection is open, for control
// messages. A reset is redialled at once, and only if that fails is the peer reported unreachable.
// Further attempts back off, and alternate between the peer's registered and last seen addresses.
// When the data connection ends, the queued frames are dropped. Runs on the transport's thread.
#pragma once

#include <asio/steady_timer.hpp>

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>

#include "peer/outgoing_connection.h"

namespace firn {

class PeerLink : public std::enable_shared_from_this<PeerLink> {
 public:
  PeerLink(TransportCore& core, PeerToDial peer);

  // Updates the peer's details. Returns false if they need a new link.
  bool Adopt(const PeerToDial& peer);
  void Dial();
  // Skips the pause after a failed dial, because the peer is known to be up or has a new address.
  void RedialNow();
  // First writes the queued frames, as far as one flush does.
  void Close();

  // For its connections.
  void RouteFrames();  // Assigns the classes of frames to the open connections.
  void OnOpened(PeerChannel channel);
  void OnEnded(PeerChannel channel, const ConnectionEnd& end);

 private:
  struct ChannelState {
    explicit ChannelState(asio::io_context& io) : timer(io) {}

    std::shared_ptr<OutgoingConnection> connection;  // Null between attempts.
    asio::steady_timer timer;  // Until the next attempt, or until the connection counts as stable.
    std::chrono::milliseconds backoff{0};
    bool is_open = false;
  };

  ChannelState& StateOf(PeerChannel channel) {
    return channel == PeerChannel::kData ? data_ : control_;
  }
  PeerQueues::Writers OpenWriters() const;
  void Flush();
  std::string NextAddress() const;
  bool NeedsTls() const;
  void Connect(PeerChannel channel);
  void ConnectLater(PeerChannel channel);
  void OnDataEnded(const ConnectionEnd& end);
  void OnControlEnded(const ConnectionEnd& end);
  void CloseConnections();
  void Report(PeerChannel channel, const std::string& what, bool is_refusal = false);

  TransportCore& core_;
  PeerToDial peer_;
  std::string dialled_;                  // The address of the latest attempt.
  bool has_tls_ = false;                 // Of the latest attempt.
  std::set<std::string> tls_addresses_;  // See NeedsTls.
  // Where the data connection is open, or was until a reset. Dialling it needs no name server.
  std::optional<PeerEndpoint> endpoint_;
  bool is_unreachable_ = false;  // The next attempt starts from NextAddress.
  ChannelState data_;
  ChannelState control_;
  // The last message logged for each address, channel and use of TLS.
  std::map<std::tuple<std::string, PeerChannel, bool>, std::string> reported_;
  bool is_closed_ = false;
};

}  // namespace firn
