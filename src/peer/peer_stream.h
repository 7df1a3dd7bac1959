// SPDX-License-Identifier: Apache-2.0
//
// The part that incoming and outgoing peer connections share: a socket with optional TLS, and
// handshake I/O. Runs on the transport's thread. No handler runs after Shutdown.
#pragma once

#include <asio/buffer.hpp>
#include <asio/generic/stream_protocol.hpp>
#include <asio/ssl/stream.hpp>
#include <asio/steady_timer.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "net/name_resolver.h"
#include "peer/handshake.h"
#include "peer/transport_core.h"
#include "raft/types.h"

namespace firn {

// TCP or a Unix socket.
using PeerSocket = asio::generic::stream_protocol::socket;
using PeerEndpoint = asio::generic::stream_protocol::endpoint;

class PeerStream : public std::enable_shared_from_this<PeerStream> {
 public:
  virtual ~PeerStream() = default;

  // Closes the connection during the handshake.
  virtual void Refuse(HandshakeError why, const std::string& text) = 0;

 protected:
  using IoHandler = std::function<void(const asio::error_code&, std::size_t bytes)>;

  // `may_use_tls` has no effect without a certificate.
  PeerStream(TransportCore& core, PeerSocket socket, bool may_use_tls);

  // Wraps a handler so that it keeps the connection alive, and does nothing after Shutdown.
  template <typename Handler>
  auto UnlessClosed(Handler handler) {
    return [self = shared_from_this(), handler = std::move(handler)](const auto&... arguments) {
      if (!self->is_closed_) {
        handler(arguments...);
      }
    };
  }
  // Returns the handler for a handshake step, which calls `next` on success and Refuse on failure.
  template <typename Next>
  auto HandshakeStep(const char* step, Next next) {
    return UnlessClosed(
        [this, step, next = std::move(next)](const asio::error_code& error, const auto&... result) {
          if (error) {
            return FailHandshake(step, error);
          }
          next(result...);
        });
  }
  // Replaces the pending timer, if any.
  void SetTimer(std::chrono::milliseconds delay, std::function<void()> expired);

  // Resolves the address, connects and calls Secure.
  void Connect(const std::string& address, std::function<void()> next);
  void Connect(const PeerEndpoint& endpoint, const std::function<void()>& next);
  // Sets socket options and, if TLS is enabled, performs its handshake. Call once connected.
  void Secure(asio::ssl::stream_base::handshake_type side, std::function<void()> next);
  void ReadPreamble(std::function<void(const Preamble&)> next);
  // Reads exactly `bytes` into input_.
  void ReadHandshake(std::size_t bytes, std::function<void()> next);
  void WriteHandshake(std::string bytes, IoHandler done);
  // Reads into input_.
  void ReadSome(IoHandler done);
  void Shutdown();

  SSL* native_tls() { return tls_ ? tls_->native_handle() : nullptr; }
  // Whether the handshake has failed as it does between nodes whose TLS settings do not match.
  bool has_tls_mismatch() const { return has_tls_mismatch_; }
  // Always true without TLS. Node 0 stands for any node.
  bool CertificateNames(NodeId node, const std::string& address);
  // Returns the error message, including any certificate verification failure.
  std::string Describe(const asio::error_code& error);

  TransportCore& core_;
  PeerSocket socket_;
  std::string input_;
  bool is_closed_ = false;

 private:
  using Endpoints = std::vector<PeerEndpoint>;

  void OnResolved(const net::NameResolver::Addresses& addresses, std::uint16_t port,
                  const std::function<void()>& next);
  void AttemptConnect(const Endpoints& endpoints, const std::function<void()>& next);
  void ShakeHands(asio::ssl::stream_base::handshake_type side,
                  std::function<void(const asio::error_code&)> done);
  void CloseAttempts(std::size_t kept);
  void FailHandshake(const std::string& step, const asio::error_code& error);
  // Starts `operation` on the TLS stream, or on the socket if TLS is disabled.
  template <typename Operation>
  void WithStream(const Operation& operation) {
    tls_ ? operation(*tls_) : operation(socket_);
  }

  std::optional<asio::ssl::stream<PeerSocket&>> tls_;
  net::RevocationWatch::Registration registration_;
  bool is_in_tls_handshake_ = false;  // Another thread may be using socket_ and tls_.
  bool has_tls_mismatch_ = false;
  asio::steady_timer timer_;
  std::optional<net::NameResolver::Request> lookup_;
  std::vector<std::shared_ptr<PeerSocket>> attempts_;  // The first and the latest.
  asio::steady_timer attempt_timer_{core_.io};
  std::string handshake_output_;
};

}  // namespace firn
