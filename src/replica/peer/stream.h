// SPDX-License-Identifier: Apache-2.0
// A TCP connection with optional TLS, and the TLS setup for peers. Each handler is called exactly
// once, asynchronously on the context's thread, even after Close, and must keep what it uses alive.
// Not thread-safe.
#pragma once

#include <asio/buffer.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/ssl/context.hpp>
#include <asio/ssl/stream.hpp>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "firn/result.h"
#include "raft/types.h"
#include "replica/peer/peer_transport.h"

namespace firn {

class PeerStream {
 public:
  enum class Side : bool { kDialler, kAcceptor };
  using Done = std::function<void(const asio::error_code&)>;
  using Moved = std::function<void(const asio::error_code&, std::size_t)>;

  // `tls` must outlive the stream. Null disables TLS.
  PeerStream(asio::ip::tcp::socket socket, asio::ssl::context* tls);

  asio::ip::tcp::socket& socket() { return socket_; }
  // Sets socket options. Call once connected.
  void Prepare(std::chrono::milliseconds unacknowledged_max);

  // Performs the TLS handshake. Without TLS it succeeds immediately.
  void Secure(Side side, Done done);
  void ReadSome(asio::mutable_buffer buffer, Moved moved);
  void ReadAll(asio::mutable_buffer buffer, Done done);
  void WriteSome(const std::vector<asio::const_buffer>& buffers, Moved moved);
  void WriteAll(asio::const_buffer buffer, Done done);
  void Close();

  bool is_secure() const { return tls_.has_value(); }
  // Always true without TLS.
  bool CertificateNames(NodeId node, const std::string& address);
  // Returns the error message, including any certificate verification failure.
  std::string Describe(const asio::error_code& error);
  // Whether TLS failed, not the connection.
  static bool IsTlsError(const asio::error_code& error);

 private:
  asio::ip::tcp::socket socket_;
  std::optional<asio::ssl::stream<asio::ip::tcp::socket&>> tls_;
};

// --- TLS setup.
//
// Peers use mutual TLS 1.3, with certificates from the cluster's CA.

// kIo names an unusable file and the cause. kInvalidArgument if the certificate does not name this
// node at its advertised address, since every peer would reject it.
Result<void> ConfigureTls(asio::ssl::context& context, const PeerTls& files, NodeId self,
                          const std::string& address);

}  // namespace firn
