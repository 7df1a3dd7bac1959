// SPDX-License-Identifier: Apache-2.0
#include "net/stream_socket.h"

#include <openssl/err.h>
#include <openssl/x509.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <limits>
#include <memory>
#include <utility>

#include "net/tls/certificate_names.h"

namespace firn::server {

namespace {

int LengthOf(std::size_t size) {
  return static_cast<int>(std::min<std::size_t>(size, std::numeric_limits<int>::max()));
}

}  // namespace

StreamSocket::StreamSocket(std::shared_ptr<AcceptedSocket> socket, const TlsContext& tls)
    : socket_(std::move(socket)) {
  if (tls && !socket_->options().plaintext) {
    tls_.reset(SSL_new(tls.get()));
    SSL_set_fd(tls_.get(), descriptor());
    SSL_set_accept_state(tls_.get());
  }
}

ssize_t StreamSocket::Read(std::span<char> buffer) {
  if (!tls_) {
    return posix::RetryOnEintr(
        [&] { return ::recv(descriptor(), buffer.data(), buffer.size(), 0); });
  }
  ERR_clear_error();
  const int result = SSL_read(tls_.get(), buffer.data(), LengthOf(buffer.size()));
  needs_writing_to_read_ = SSL_get_error(tls_.get(), result) == SSL_ERROR_WANT_WRITE;
  return ResultOf(result);
}

ssize_t StreamSocket::Write(std::string_view bytes) {
  if (!tls_) {
    return posix::RetryOnEintr(
        [&] { return ::send(descriptor(), bytes.data(), bytes.size(), MSG_NOSIGNAL); });
  }
  ERR_clear_error();
  return ResultOf(SSL_write(tls_.get(), bytes.data(), LengthOf(bytes.size())));
}

ssize_t StreamSocket::ResultOf(int result) {
  if (result > 0) {
    return result;
  }
  const int error = SSL_get_error(tls_.get(), result);
  if (error == SSL_ERROR_ZERO_RETURN) {
    return 0;
  }
  if (error == SSL_ERROR_SSL && SSL_get_state(tls_.get()) != TLS_ST_OK &&
      ERR_GET_REASON(ERR_peek_error()) != SSL_R_UNEXPECTED_EOF_WHILE_READING) {
    const long verdict = SSL_get_verify_result(tls_.get());
    handshake_failure_ = verdict == X509_V_OK ? ERR_reason_error_string(ERR_peek_error())
                                              : X509_verify_cert_error_string(verdict);
  }
  errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : ECONNRESET;
  return -1;
}

void StreamSocket::EndWriting() {
  if (tls_ && SSL_is_init_finished(tls_.get()) == 1) {
    ERR_clear_error();
    SSL_shutdown(tls_.get());
  }
  ::shutdown(descriptor(), SHUT_WR);
}

std::string StreamSocket::CertificateName() const {
  if (!tls_ || SSL_get_verify_result(tls_.get()) != X509_V_OK) {
    return {};
  }
  const X509* certificate = SSL_get0_peer_certificate(tls_.get());
  const bool names_users = TlsPolicyOf(*SSL_get_SSL_CTX(tls_.get())).names_users;
  return certificate != nullptr && names_users ? CommonNameOf(*certificate) : "";
}

}  // namespace firn::server
