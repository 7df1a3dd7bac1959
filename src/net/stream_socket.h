// SPDX-License-Identifier: Apache-2.0
//
// A connected, non-blocking socket with optional TLS. It belongs to one event loop.
#pragma once

#include <openssl/ssl.h>
#include <sys/types.h>

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "net/accepted_socket.h"
#include "net/event_loop.h"
#include "net/tls_acceptor.h"

namespace firn::net {

class StreamSocket {
 public:
  // A null acceptor means plaintext. Read drives the handshake, and `owner` is touched after each
  // step of it. The references must outlive the socket.
  StreamSocket(std::shared_ptr<AcceptedSocket> socket, TlsAcceptor* tls, EventLoop& loop,
               EventLoop::Connection& owner);
  ~StreamSocket() { *self_ = nullptr; }
  StreamSocket(const StreamSocket&) = delete;
  StreamSocket& operator=(const StreamSocket&) = delete;

  int descriptor() const { return socket_->descriptor(); }
  bool has_tls() const { return acceptor_ != nullptr; }
  // Stays true if the handshake fails. Read then discards the input until the client hangs up,
  // because closing a socket with unread input resets it, and the client could lose the alert.
  bool is_handshaking() const { return has_tls() && progress_ != Progress::kEstablished; }
  // A step of the handshake is running, so the owner should not watch for input.
  bool is_busy() const { return is_busy_; }
  void NoteRequest() { socket_->NoteRequest(); }

  // Like recv(2) and send(2): -1 with EAGAIN means retry later, and Read returns 0 at EOF.
  ssize_t Read(std::span<char> buffer);
  ssize_t Write(std::string_view bytes);  // Requires !is_handshaking().
  // With read-ahead, one system call reads a TLS record's header, its body and any records behind
  // it. The owner must then read until HasBufferedInput is false or Read fails. Has no effect
  // during the handshake.
  void SetReadAhead(bool is_on) {
    if (SSL* const established = tls()) {
      SSL_set_read_ahead(established, is_on ? 1 : 0);
    }
  }
  // Whether OpenSSL has buffered input, which epoll cannot see.
  bool HasBufferedInput() const { return tls() != nullptr && SSL_has_pending(tls()) == 1; }
  // Whether TLS needs the socket to become writable before Read can continue.
  bool needs_writing_to_read() const { return needs_writing_to_read_; }
  // Half-closes the socket. Reading remains possible.
  void EndWriting();

  // Whether the client has presented a verified certificate. Valid once Read returns data.
  bool HasCertificate() const;
  // The user that it names, or empty.
  std::string CertificateName() const;
  // Counts the certificate too.
  Trust trust() const;
  // See AcceptedSocket.
  const std::string& address() const { return socket_->address(); }

 private:
  using Progress = TlsAcceptor::Progress;

  // Null until the handshake has succeeded.
  SSL* tls() const { return has_tls() && !is_handshaking() ? session_->tls.get() : nullptr; }
  void ContinueHandshake();
  ssize_t ResultOf(int result);

  const std::shared_ptr<AcceptedSocket> socket_;
  TlsAcceptor* const acceptor_;
  EventLoop& loop_;
  EventLoop::Connection& owner_;
  const std::shared_ptr<StreamSocket*> self_ = std::make_shared<StreamSocket*>(this);
  std::shared_ptr<TlsAcceptor::Session> session_;
  Progress progress_ = Progress::kNeedsInput;
  bool is_busy_ = false;
  bool needs_writing_to_read_ = false;
};

}  // namespace firn::net
