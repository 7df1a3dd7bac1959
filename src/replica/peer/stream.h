// SPDX-License-Identifier: Apache-2.0
// The part that incoming and outgoing peer connections share: TCP with optional TLS, and handshake
// I/O. Runs on the transport's thread. No handler runs after Shutdown.
#pragma once

#include <asio/buffer.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/ssl/context.hpp>
#include <asio/ssl/stream.hpp>
#include <asio/steady_timer.hpp>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/random.h"
#include "firn/result.h"
#include "raft/types.h"
#include "replica/peer/peer_queues.h"
#include "replica/peer/peer_transport.h"

namespace firn {

// --- Shared state.
// State shared by a transport's connections. Except for `stats`, `reach` and `queues`, it is used
// only on the thread that runs `io`.

// Thread-safe.
class PeerStats {
 public:
  template <typename Change>
  void Update(const Change& change) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    change(statistics_);
  }
  PeerTransportStatistics Snapshot() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return statistics_;
  }

 private:
  mutable Mutex mutex_;
  PeerTransportStatistics statistics_ FIRN_GUARDED_BY(mutex_);
};

// Thread-safe.
class ReachTable {
 public:
  PeerReach Of(NodeId peer) const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    const auto found = peers_.find(peer);
    return found == peers_.end() ? PeerReach{} : found->second;
  }
  template <typename Change>
  void Update(NodeId peer, const Change& change) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    change(peers_[peer]);
    if (!peers_[peer].is_connected()) {
      peers_.erase(peer);
    }
  }

 private:
  mutable Mutex mutex_;
  std::map<NodeId, PeerReach> peers_ FIRN_GUARDED_BY(mutex_);
};

struct TransportCore {
  explicit TransportCore(PeerTransportConfig with)
      : config(std::move(with)),
        random(config.seed != 0 ? config.seed : EntropySeed()),
        queues({.urgent_bytes_max = config.urgent_bytes_max,
                .bulk_bytes_max = config.bulk_bytes_max}) {}

  void Log(const std::string& line, bool is_refusal = false) const {
    if (config.log) {
      config.log(line, is_refusal);
    }
  }

  const PeerTransportConfig config;
  std::string advertised;  // Where this node can be dialled.
  PeerEvents events;
  Random random;
  PeerQueues queues;
  PeerStats stats;
  ReachTable reach;
  std::map<NodeId, Member> members;
  // Addresses that members advertised or Suggest supplied. Tried only if the registered address
  // fails, and verified in the same way.
  std::map<NodeId, std::string> fallback_addresses;
  std::optional<asio::ssl::context> tls;
  asio::io_context io{1};  // Declared last: destroying its pending handlers may use the rest.
};

// --- Streams.

class PeerStream : public std::enable_shared_from_this<PeerStream> {
 public:
  virtual ~PeerStream() = default;

  // Closes the connection during the handshake.
  virtual void Refuse(HandshakeError why, const std::string& text) = 0;

 protected:
  using IoHandler = std::function<void(const asio::error_code&, std::size_t bytes)>;

  PeerStream(TransportCore& core, asio::ip::tcp::socket socket);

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
  // Sets socket options and, if TLS is enabled, performs its handshake. Call once connected.
  void Secure(asio::ssl::stream_base::handshake_type side, std::function<void()> next);
  void ReadPreamble(std::function<void(const Preamble&)> next);
  // Reads exactly `bytes` into input_.
  void ReadHandshake(std::size_t bytes, std::function<void()> next);
  void WriteHandshake(std::string bytes, IoHandler done);
  // Reads into input_.
  void ReadSome(IoHandler done);
  void WriteSome(const std::vector<asio::const_buffer>& buffers, IoHandler done);
  void Shutdown();

  // Always true without TLS. Node 0 stands for any node.
  bool CertificateNames(NodeId node, const std::string& address);
  // Returns the error message, including any certificate verification failure.
  std::string Describe(const asio::error_code& error);

  TransportCore& core_;
  asio::ip::tcp::socket socket_;
  std::string input_;
  bool is_closed_ = false;

 private:
  using Endpoints = asio::ip::tcp::resolver::results_type;

  void AttemptConnect(const Endpoints& endpoints, const std::function<void()>& next);
  void CloseAttempts(std::size_t kept);
  void FailHandshake(const std::string& step, const asio::error_code& error);
  // Starts `operation` on the TLS stream, or on the socket if TLS is disabled.
  template <typename Operation>
  void WithStream(const Operation& operation) {
    tls_ ? operation(*tls_) : operation(socket_);
  }

  std::optional<asio::ssl::stream<asio::ip::tcp::socket&>> tls_;
  asio::steady_timer timer_;
  asio::ip::tcp::resolver resolver_{core_.io};
  std::vector<std::shared_ptr<asio::ip::tcp::socket>> attempts_;  // The first and the latest.
  asio::steady_timer attempt_timer_{core_.io};
  std::string handshake_output_;
};

// --- TLS setup.
//
// Peers use mutual TLS 1.3, with certificates from the cluster's CA.

// kIo names an unusable file and the cause. kInvalidArgument if the certificate does not name this
// node at its advertised address, since every peer would reject it.
Result<void> ConfigureTls(asio::ssl::context& context, const TransportCore& core);

}  // namespace firn
