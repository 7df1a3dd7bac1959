// SPDX-License-Identifier: Apache-2.0
//
// One connection to a node: it dials, and then moves bytes between the socket, TLS and a
// ClientSession. A failed channel ends its exchanges and is never reused. Not thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/socket_watcher.h"
#include "client/http2/client_session.h"
#include "client/http2/dialer.h"
#include "client/http2/send_backlog.h"
#include "client/http2/tls_config.h"
#include "client/http2/tls_session.h"

namespace firn::client::http2 {

// What the channels of one client share.
struct ChannelContext {
  Result<TlsConfig> tls;
  std::string token;
  Resolver resolver;
  std::shared_ptr<Poller> poller = std::make_shared<Poller>();
  ReadyList ready{};
  std::vector<char> read_buffer = std::vector<char>(std::size_t{64} << 10);
  Instant now{0};
  std::atomic<std::uint64_t> transfer_steps{0};  // See Transport. Any thread may read it.
};

class Channel {
 public:
  // `connect_timeout` limits each round trip until the server's SETTINGS. Requires a valid `tls`.
  Channel(ChannelContext& context, const Target& target, std::chrono::milliseconds connect_timeout,
          bool is_lasting);

  // Returns whether the channel accepts another request. An idle client does not poll, so this
  // first checks whether the server has closed the connection meanwhile. For `failed_at`, see
  // OutgoingRequest.
  bool CheckUsable(Instant failed_at);
  // Does the I/O that is possible without blocking.
  void Advance();
  void Watch() const;
  // Like Watch, for an event loop. Returns false while dialing, which has timers of its own.
  bool LeaveTo(SocketWatcher& watcher, const std::weak_ptr<SocketWatcher::Owner>& owner) const;
  // Ends an exchange whose deadline has passed.
  void TimeOut(Exchange& exchange);
  // Ends an exchange whose caller no longer waits for it.
  void GiveUp(Exchange& exchange, Attempt end);

  ClientSession& session() { return session_; }
  // The last progress of a long transfer, behind which any exchange may have to wait.
  Instant progress_at() const { return progress_at_; }
  bool has_slow_handshake() const { return has_slow_handshake_; }
  bool is_finished() const { return !accepts_requests() && session_.exchange_count() == 0; }

 private:
  bool accepts_requests() const { return !is_retired_ && session_.accepts_requests(); }
  bool has_output() const { return !output_.empty() || session_.has_output(); }
  bool is_idle() const {
    return session_.is_established() && session_.exchange_count() == 0 && !has_output();
  }
  void Dial();
  Result<void> Transfer();
  // When CheckSilence must next run.
  Instant SilenceCheckAt() const;
  Result<void> CheckSilence();
  // A short read usually means that no input is left. Only another read reveals a close behind it.
  Result<void> Read(bool stops_at_short_read);
  Result<void> Consume(std::string_view bytes);
  Result<void> Write();
  Result<void> RefillOutput();
  void OnSocketError(const Error& error);
  void Fail(const Error& error);

  ChannelContext& context_;
  const std::string host_;
  const std::chrono::milliseconds connect_timeout_;
  const Instant created_at_ = context_.now;
  Dialer dialer_;
  posix::Descriptor socket_;
  std::optional<TlsSession> tls_;
  ClientSession session_;
  std::string output_;
  std::size_t written_ = 0;
  Instant heard_at_;                  // The last input, or the last step of dialing.
  std::optional<Instant> pinged_at_;  // Set until the next input.
  SendBacklog backlog_;
  Instant progress_at_ = Instant::min();
  bool has_slow_handshake_ = false;
  bool is_retired_ = false;
};

}  // namespace firn::client::http2
