// SPDX-License-Identifier: Apache-2.0
#include "client/http2/channel.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include "base/check.h"

namespace firn::client::http2 {

namespace {

// Calls in quick succession skip the check for a closed connection, which costs a system call.
constexpr std::chrono::microseconds kUncheckedIdleTime{200};
// After a minute, the server expects an answer to its ping, and a NAT may have dropped the
// connection.
constexpr std::chrono::seconds kIdleTimeMax{55};
// TCP resends a SYN ever more seldom, so a new socket finds a returning node sooner.
constexpr std::chrono::milliseconds kDialTimeMax{4'000};
// A retired connection gets a ping after so much silence, and fails after as much again.
constexpr std::chrono::seconds kRetiredSilenceMax{30};
// Keeps a fast sender from delaying other channels and deadlines.
constexpr int kReadsPerRoundMax = 16;

ssize_t SendWithoutSignal(int socket, std::string_view bytes) {
#ifdef __APPLE__
  return ::send(socket, bytes.data(), bytes.size(), 0);  // The socket has SO_NOSIGPIPE.
#else
  return ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
#endif
}

Error SocketError(int number) {
  return {ErrorCode::kIo,
          number == EPIPE ? "Socket closed" : std::generic_category().message(number)};
}

bool WouldBlock(int number) { return number == EAGAIN || number == EINTR; }

}  // namespace

Channel::Channel(ChannelContext& context, const Target& target,
                 std::chrono::milliseconds connect_timeout, bool is_lasting)
    : context_(context),
      host_(target.host),
      connect_timeout_(connect_timeout),
      dialer_(target, context.resolver, context.poller, std::min(connect_timeout, kDialTimeMax)),
      session_({target.authority, *context.tls != nullptr, context.token, is_lasting},
               context.ready),
      heard_at_(context.now) {}

bool Channel::CheckUsable(Instant failed_at) {
  if (failed_at > created_at_ && dialer_.has_several_addresses() && session_.is_established()) {
    is_retired_ = true;
  }
  const std::chrono::nanoseconds silence = context_.now - heard_at_;
  if (!accepts_requests() || session_.exchange_count() > 0 || silence < kUncheckedIdleTime) {
    return accepts_requests();
  }
  if (silence >= kIdleTimeMax) {
    is_retired_ = true;
  } else if (session_.is_established()) {
    is_retired_ = !Read(false);
  }
  return accepts_requests();
}

void Channel::Advance() {
  if (is_idle() && context_.poller->EventsOf(socket_.get()) == 0) {
    return;
  }
  if (!socket_.valid() && !is_retired_) {
    Dial();
  }
  while (socket_.valid()) {
    const Result<void> transferred = Transfer();
    if (transferred) {
      return;
    }
    OnSocketError(transferred.error());
  }
}

void Channel::Dial() {
  Result<posix::Descriptor> dialed = dialer_.Advance(context_.now);
  if (!dialed) {
    return Fail(dialed.error());
  }
  socket_ = std::move(*dialed);
  heard_at_ = context_.now;
  if (socket_.valid() && *context_.tls != nullptr) {
    tls_.emplace(**context_.tls, host_);
  }
}

Result<void> Channel::Transfer() {
  if (!session_.is_established()) {
    FIRN_TRY(Write());
    FIRN_TRY(Read(false));
  } else if ((context_.poller->EventsOf(socket_.get()) & ~POLLOUT) != 0) {
    FIRN_TRY(Read(true));
  }
  if (!session_.is_established() && context_.now >= heard_at_ + connect_timeout_) {
    has_slow_handshake_ = true;
    return Error{ErrorCode::kIo, "timed out waiting for the node's handshake"};
  }
  FIRN_TRY(CheckSilence());
  FIRN_TRY(Write());
  if (output_.empty()) {
    session_.OnOutputWritten();
  }
  const bool has_sent =
      context_.now >= backlog_.next_sample() && backlog_.Sample(socket_.get(), context_.now);
  if (session_.TakeProgress() || has_sent) {
    progress_at_ = context_.now;
    ++context_.transfer_steps;
  }
  return {};
}

Instant Channel::SilenceCheckAt() const {
  return is_retired_ ? pinged_at_.value_or(heard_at_) + kRetiredSilenceMax : kNever;
}

// A proxy's kernel answers TCP's keepalives even if the proxy forwards nothing. No further request
// tests a retired connection, so a call without a deadline would wait there for ever.
Result<void> Channel::CheckSilence() {
  if (context_.now < SilenceCheckAt()) {
    return {};
  }
  if (pinged_at_) {
    return Error{ErrorCode::kIo, "timed out waiting for the connection to answer a ping"};
  }
  pinged_at_ = context_.now;
  session_.Ping();
  return {};
}

Result<void> Channel::Read(bool stops_at_short_read) {
  std::vector<char>& buffer = context_.read_buffer;
  for (int i = 0; i < kReadsPerRoundMax; ++i) {
    const ssize_t size = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
    if (size < 0 && WouldBlock(errno)) {
      break;
    }
    if (size <= 0) {
      return SocketError(size == 0 ? EPIPE : errno);
    }
    heard_at_ = context_.now;
    pinged_at_.reset();
    FIRN_TRY(Consume({buffer.data(), static_cast<std::size_t>(size)}));
    if (stops_at_short_read && size < std::ssize(buffer)) {
      break;
    }
  }
  return {};
}

Result<void> Channel::Consume(std::string_view bytes) {
  if (!tls_) {
    return session_.Receive(bytes);
  }
  FIRN_TRY(tls_->Receive(bytes));
  for (;;) {
    FIRN_TRY_ASSIGN(const std::string_view plaintext, tls_->Decrypt(context_.read_buffer));
    if (plaintext.empty()) {
      return {};
    }
    FIRN_TRY(session_.Receive(plaintext));
  }
}

Result<void> Channel::RefillOutput() {
  output_.clear();
  written_ = 0;
  if (!tls_ || tls_->is_established()) {
    FIRN_TRY(session_.Produce(context_.now, output_));
  }
  return tls_ ? tls_->Encrypt(output_) : Result<void>();
}

Result<void> Channel::Write() {
  for (;;) {
    if (written_ == output_.size()) {
      FIRN_TRY(RefillOutput());
    }
    if (output_.empty()) {
      return {};
    }
    const ssize_t size =
        SendWithoutSignal(socket_.get(), std::string_view(output_).substr(written_));
    if (size < 0) {
      const int error = errno;
      if (WouldBlock(error)) {
        return {};
      }
      FIRN_TRY(Read(false));  // Responses, a GOAWAY or an alert may have preceded the close.
      return SocketError(error);
    }
    written_ += static_cast<std::size_t>(size);
    backlog_.OnWrite(static_cast<std::size_t>(size));
  }
}

void Channel::OnSocketError(const Error& error) {
  const posix::Descriptor failed = std::exchange(socket_, {});
  if (session_.is_established()) {
    return Fail(error);
  }
  if (tls_) {
    tls_->TakeOutput(output_);  // The alert lets the node log the cause.
    SendWithoutSignal(failed.get(), output_);
  }
  output_.clear();
  written_ = 0;
  session_.Restart();
  dialer_.Reject(error.context);
  Dial();
}

void Channel::Fail(const Error& error) {
  is_retired_ = true;
  session_.AbortAll({.code = rpc::RpcCode::kUnavailable, .text = error.context});
}

void Channel::Watch() const {
  Poller& poller = *context_.poller;
  if (!socket_.valid()) {
    return dialer_.Watch(poller);
  }
  poller.Watch(socket_.get(), output_.empty() ? POLLIN : POLLIN | POLLOUT);
  poller.WakeAt(is_idle() ? kNever : std::min(backlog_.next_sample(), SilenceCheckAt()));
  if (!session_.is_established()) {
    poller.WakeAt(heard_at_ + connect_timeout_);
  }
}

bool Channel::LeaveTo(SocketWatcher& watcher,
                      const std::weak_ptr<SocketWatcher::Owner>& owner) const {
  return is_idle() ||
         (socket_.valid() && session_.is_established() &&
          watcher.Watch(socket_.get(), has_output() ? POLLIN | POLLOUT : POLLIN, owner));
}

void Channel::TimeOut(Exchange& exchange) {
  std::string text = exchange.is_streaming ? "timed out reading from the stream"
                                           : "timed out waiting for a response";
  if (dialer_.is_resolving()) {
    text = "timed out resolving " + host_;
  } else if (session_.is_established() && heard_at_ <= exchange.read_at) {
    // The network may be dropping this connection's packets, and TCP would take minutes to give up.
    // Later requests use a new connection. Those in flight may still succeed here.
    is_retired_ = true;
  }
  GiveUp(exchange, {.code = rpc::RpcCode::kDeadlineExceeded, .text = std::move(text)});
}

// After an ordinary close the kernel goes on sending for minutes, also after the process has ended,
// and could deliver a write long after its failure was reported. With this option, any close resets
// the connection and discards those bytes.
void Channel::GiveUp(Exchange& exchange, Attempt end) {
  if (exchange.was_sent && !exchange.is_streaming && socket_.valid()) {
    const linger reset{.l_onoff = 1, .l_linger = 0};
    ::setsockopt(socket_.get(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
  }
  session_.Abort(exchange, std::move(end));
}

}  // namespace firn::client::http2
