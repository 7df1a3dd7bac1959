// SPDX-License-Identifier: Apache-2.0
//
// A connected, non-blocking socket with optional TLS. Not thread-safe.
#pragma once

#include <openssl/ssl.h>
#include <sys/types.h>

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "net/accepted_socket.h"
#include "net/tls/tls_context.h"

namespace firn::server {

class StreamSocket {
 public:
  // A null context means plaintext. Read and Write drive the handshake.
  StreamSocket(std::shared_ptr<AcceptedSocket> socket, const TlsContext& tls);

  int descriptor() const { return socket_->descriptor(); }
  bool has_tls() const { return tls_ != nullptr; }
  bool is_handshaking() const { return tls_ && SSL_is_init_finished(tls_.get()) != 1; }
  void NoteRequest() { socket_->NoteRequest(); }

  // Like recv(2) and send(2): -1 with EAGAIN means retry later, and Read returns 0 at EOF.
  ssize_t Read(std::span<char> buffer);
  ssize_t Write(std::string_view bytes);
  // Whether OpenSSL has buffered input, which epoll cannot see.
  bool HasBufferedInput() const { return tls_ && SSL_has_pending(tls_.get()) == 1; }
  // Whether TLS needs the socket to become writable before Read can continue.
  bool needs_writing_to_read() const { return needs_writing_to_read_; }
  // Why the TLS handshake failed, or null. A client that only hangs up has not failed.
  const char* handshake_failure() const { return handshake_failure_; }
  // Half-closes the socket. Reading remains possible.
  void EndWriting();

  // The common name in the client's verified certificate, or empty. Valid once Read returns data.
  std::string CertificateName() const;
  // The client's address without its port: "127.0.0.1", "::1".
  const std::string& address() const { return socket_->address(); }

 private:
  ssize_t ResultOf(int result);

  std::shared_ptr<AcceptedSocket> socket_;
  std::unique_ptr<SSL, void (*)(SSL*)> tls_{nullptr, SSL_free};
  const char* handshake_failure_ = nullptr;
  bool needs_writing_to_read_ = false;
};

}  // namespace firn::server
