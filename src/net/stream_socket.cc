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

#include "base/check.h"
#include "net/tls/certificate_names.h"
#include "net/tls/tls_context.h"

namespace firn::net {

namespace {

int LengthOf(std::size_t size) {
  return static_cast<int>(std::min<std::size_t>(size, std::numeric_limits<int>::max()));
}

}  // namespace

StreamSocket::StreamSocket(std::shared_ptr<AcceptedSocket> socket, TlsAcceptor* tls,
                           EventLoop& loop, EventLoop::Connection& owner)
    : socket_(std::move(socket)),
      acceptor_(socket_->options().plaintext ? nullptr : tls),
      loop_(loop),
      owner_(owner) {
  if (has_tls()) {
    session_ = std::make_shared<TlsAcceptor::Session>(TlsAcceptor::Session{.socket = socket_});
  }
}

void StreamSocket::ContinueHandshake() {
  is_busy_ = true;
  needs_writing_to_read_ = false;
  acceptor_->Continue(session_, [self = self_, mailbox = loop_.mailbox()](Progress progress) {
    mailbox->Post([self, progress] {
      if (StreamSocket* socket = *self) {
        socket->is_busy_ = false;
        socket->progress_ = progress;
        socket->needs_writing_to_read_ = progress == Progress::kNeedsOutput;
        socket->loop_.Touch(socket->owner_);
      }
    });
  });
}

ssize_t StreamSocket::Read(std::span<char> buffer) {
  if (SSL* const established = tls()) {
    ERR_clear_error();
    const int result = SSL_read(established, buffer.data(), LengthOf(buffer.size()));
    needs_writing_to_read_ = SSL_get_error(established, result) == SSL_ERROR_WANT_WRITE;
    return ResultOf(result);
  }
  if (!has_tls() || progress_ == Progress::kFailed) {
    const ssize_t size =
        posix::RetryOnEintr([&] { return ::recv(descriptor(), buffer.data(), buffer.size(), 0); });
    if (!has_tls() || size <= 0) {
      return size;
    }
  } else if (!is_busy_) {
    ContinueHandshake();
  }
  errno = EAGAIN;
  return -1;
}

ssize_t StreamSocket::Write(std::string_view bytes) {
  if (!has_tls()) {
    return posix::RetryOnEintr(
        [&] { return ::send(descriptor(), bytes.data(), bytes.size(), MSG_NOSIGNAL); });
  }
  FIRN_CHECK(!is_handshaking());
  ERR_clear_error();
  return ResultOf(SSL_write(tls(), bytes.data(), LengthOf(bytes.size())));
}

ssize_t StreamSocket::ResultOf(int result) {
  if (result > 0) {
    return result;
  }
  const int error = SSL_get_error(tls(), result);
  if (error == SSL_ERROR_ZERO_RETURN) {
    return 0;
  }
  errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : ECONNRESET;
  return -1;
}

void StreamSocket::EndWriting() {
  if (tls() != nullptr && SSL_is_init_finished(tls()) == 1) {
    ERR_clear_error();
    SSL_shutdown(tls());
  }
  ::shutdown(descriptor(), SHUT_WR);
}

bool StreamSocket::HasCertificate() const {
  return tls() != nullptr && SSL_get_verify_result(tls()) == X509_V_OK &&
         SSL_get0_peer_certificate(tls()) != nullptr;
}

Trust StreamSocket::trust() const {
  return std::max(socket_->trust(), HasCertificate() ? Trust::kProven : Trust::kNone);
}

std::string StreamSocket::CertificateName() const {
  if (!HasCertificate()) {
    return {};
  }
  const TlsPolicy& policy = TlsPolicyOf(*SSL_get_SSL_CTX(tls()));
  return policy.names_users ? CommonNameOf(*SSL_get0_peer_certificate(tls()), policy.rules) : "";
}

}  // namespace firn::net
