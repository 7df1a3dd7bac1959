// SPDX-License-Identifier: Apache-2.0
//
// A connected socket that never blocks, with TLS or without, and who is behind it. It belongs to
// one thread, and knows no protocol.
#pragma once

#include <openssl/ssl.h>
#include <sys/types.h>

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "rpc/connection_table.h"
#include "rpc/server_tls.h"

namespace firn::server {

class StreamSocket {
 public:
  // Without a context it speaks plain text. The handshake goes on as it is read from and written
  // to.
  StreamSocket(std::shared_ptr<AcceptedSocket> socket, const TlsContext& tls);

  int descriptor() const { return socket_->descriptor(); }
  bool has_tls() const { return tls_ != nullptr; }
  bool is_handshaking() const { return tls_ && SSL_is_init_finished(tls_.get()) != 1; }
  void NoteRequest() { socket_->NoteRequest(); }

  // As recv(2) and send(2): -1 with EAGAIN means not now, and 0 read that no more comes.
  ssize_t Read(std::span<char> buffer);
  ssize_t Write(std::string_view bytes);
  // Whether there are bytes to read that epoll does not know of.
  bool HasBufferedInput() const { return tls_ && SSL_has_pending(tls_.get()) == 1; }
  // Whether Read goes on only once the socket can be written to, as TLS has it at times.
  bool needs_writing_to_read() const { return needs_writing_to_read_; }
  // Why the TLS handshake failed, or null. A client that only hangs up has not failed.
  const char* handshake_failure() const { return handshake_failure_; }
  // Tells the other side that no more comes. It may still be read from.
  void EndWriting();

  // Common name of the certificate that the other side has proved to have; empty: none. Known once
  // something was read.
  std::string CertificateName() const;
  // Of the other side, without its port: "127.0.0.1", "::1".
  const std::string& address() const { return socket_->address(); }

 private:
  ssize_t ResultOf(int result);

  std::shared_ptr<AcceptedSocket> socket_;
  std::unique_ptr<SSL, void (*)(SSL*)> tls_{nullptr, SSL_free};
  const char* handshake_failure_ = nullptr;
  bool needs_writing_to_read_ = false;
};

}  // namespace firn::server
