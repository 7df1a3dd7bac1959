// SPDX-License-Identifier: Apache-2.0
#include "rpc/stream_socket.h"

#include <openssl/err.h>
#include <openssl/x509.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <limits>

namespace firn::server {
namespace {

int LengthOf(std::size_t size) {
  return static_cast<int>(std::min<std::size_t>(size, std::numeric_limits<int>::max()));
}

}  // namespace

StreamSocket::StreamSocket(std::shared_ptr<AcceptedSocket> socket, const TlsContext& tls)
    : socket_(std::move(socket)) {
  if (tls) {
    tls_.reset(SSL_new(tls.get()));
    SSL_set_fd(tls_.get(), descriptor());
    SSL_set_accept_state(tls_.get());
  }
}

ssize_t StreamSocket::Read(std::span<char> buffer) {
  if (!tls_) {
    return posix::Uninterrupted(
        [&] { return ::recv(descriptor(), buffer.data(), buffer.size(), 0); });
  }
  ERR_clear_error();
  const int result = SSL_read(tls_.get(), buffer.data(), LengthOf(buffer.size()));
  needs_writing_to_read_ = SSL_get_error(tls_.get(), result) == SSL_ERROR_WANT_WRITE;
  return ResultOf(result);
}

ssize_t StreamSocket::Write(std::string_view bytes) {
  if (!tls_) {
    return posix::Uninterrupted(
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

// A name with a NUL in it could be taken for another one, and is none.
std::string StreamSocket::CertificateName() const {
  if (!tls_ || SSL_get_verify_result(tls_.get()) != X509_V_OK) {
    return {};
  }
  const std::unique_ptr<X509, void (*)(X509*)> certificate(SSL_get1_peer_certificate(tls_.get()),
                                                           X509_free);
  if (certificate == nullptr) {
    return {};
  }
  X509_NAME* subject = X509_get_subject_name(certificate.get());
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  unsigned char* text = nullptr;
  const int size = at < 0 ? -1
                          : ASN1_STRING_to_UTF8(
                                &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  if (size < 0) {
    return {};
  }
  std::string name(reinterpret_cast<const char*>(text), static_cast<std::size_t>(size));
  OPENSSL_free(text);
  return name.find('\0') == std::string::npos ? name : std::string();
}

}  // namespace firn::server
