// SPDX-License-Identifier: Apache-2.0
//
// Bare sockets, for tests that speak a protocol by hand. Waits have no timeout of their own.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "net/network_address.h"
#include "net/tls/tls_settings.h"

namespace firn::net {

// A blocking TCP socket on loopback.
class RawSocket {
 public:
  static RawSocket Connect(const std::string& address) {
    RawSocket socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in to = At(ParseNetworkAddress(address).value().port);
    FIRN_CHECK(
        ::connect(socket.descriptor_, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0,
        errno);
    return socket;
  }
  static RawSocket Listen() {
    RawSocket socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in any = At(0);
    FIRN_CHECK(
        ::bind(socket.descriptor_, reinterpret_cast<const sockaddr*>(&any), sizeof any) == 0 &&
            ::listen(socket.descriptor_, 8) == 0,
        errno);
    return socket;
  }
  RawSocket(RawSocket&& other) noexcept : descriptor_(std::exchange(other.descriptor_, -1)) {}
  RawSocket& operator=(RawSocket&&) = delete;
  ~RawSocket() {
    if (descriptor_ >= 0) {
      ::close(descriptor_);
    }
  }

  int descriptor() const { return descriptor_; }
  std::string address() const {
    sockaddr_in bound{};
    socklen_t length = sizeof bound;
    FIRN_CHECK(::getsockname(descriptor_, reinterpret_cast<sockaddr*>(&bound), &length) == 0);
    return "127.0.0.1:" + std::to_string(ntohs(bound.sin_port));
  }
  RawSocket Accept() const {
    return RawSocket(::accept4(descriptor_, nullptr, nullptr, SOCK_CLOEXEC));
  }

  // Returns false if the connection is closed.
  bool Write(std::string_view bytes) const {
    while (!bytes.empty()) {
      const ssize_t written = ::send(descriptor_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (written <= 0) {
        return false;
      }
      bytes.remove_prefix(static_cast<std::size_t>(written));
    }
    return true;
  }
  // As many bytes as asked for, or fewer at the end of the stream.
  std::string Read(std::size_t length) const {
    std::string bytes(length, '\0');
    std::size_t have = 0;
    while (have < length) {
      const ssize_t got = ::recv(descriptor_, bytes.data() + have, length - have, 0);
      if (got <= 0) {
        break;
      }
      have += static_cast<std::size_t>(got);
    }
    bytes.resize(have);
    return bytes;
  }
  // Half-closes the connection.
  void EndWriting() const { ::shutdown(descriptor_, SHUT_WR); }
  // Waits until the other side has closed.
  void AwaitEnd() const {
    while (!Read(1).empty()) {
    }
  }

 private:
  explicit RawSocket(int descriptor) : descriptor_(descriptor) {
    FIRN_CHECK(descriptor >= 0, errno);
  }
  static sockaddr_in At(std::uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }

  int descriptor_;
};

// A blocking TLS client that verifies nothing.
class RawTls {
 public:
  // Sends no certificate if `tls` names none. `protocols` is an ALPN list in wire format.
  RawTls(RawSocket socket, const TlsFiles& tls, const std::string& protocols = "")
      : socket_(std::move(socket)) {
    std::signal(SIGPIPE, SIG_IGN);  // OpenSSL may write to a closed connection.
    if (!tls.certificate.empty()) {
      SSL_CTX_use_certificate_chain_file(context_.get(), tls.certificate.c_str());
      SSL_CTX_use_PrivateKey_file(context_.get(), tls.key.c_str(), SSL_FILETYPE_PEM);
    }
    ssl_.reset(SSL_new(context_.get()));
    SSL_set_alpn_protos(ssl_.get(), reinterpret_cast<const unsigned char*>(protocols.data()),
                        static_cast<unsigned>(protocols.size()));
    SSL_set_fd(ssl_.get(), socket_.descriptor());
    is_connected_ = SSL_connect(ssl_.get()) == 1;
  }

  bool is_connected() const { return is_connected_; }
  // The serial number of the server's certificate. Requires a connection.
  std::string ServerSerial() const {
    const ASN1_INTEGER* serial = X509_get0_serialNumber(SSL_get0_peer_certificate(ssl_.get()));
    return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(serial)),
            static_cast<std::size_t>(ASN1_STRING_length(serial))};
  }
  bool Write(const std::string& bytes) {
    return SSL_write(ssl_.get(), bytes.data(), static_cast<int>(bytes.size())) > 0;
  }
  // As many bytes as asked for, or fewer at the end of the stream.
  std::string Read(std::size_t length) {
    std::string bytes(length, '\0');
    std::size_t have = 0;
    int got = 1;
    while (have < length && got > 0) {
      got = SSL_read(ssl_.get(), bytes.data() + have, static_cast<int>(length - have));
      have += got > 0 ? static_cast<std::size_t>(got) : 0;
    }
    bytes.resize(have);
    return bytes;
  }

 private:
  RawSocket socket_;
  std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> context_{SSL_CTX_new(TLS_client_method()),
                                                        SSL_CTX_free};
  std::unique_ptr<SSL, void (*)(SSL*)> ssl_{nullptr, SSL_free};
  bool is_connected_ = false;
};

}  // namespace firn::net
