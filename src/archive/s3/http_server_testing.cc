// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/http_server_testing.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>

#include <csignal>
#include <optional>
#include <sstream>
#include <utility>

#include "archive/s3/text.h"
#include "base/check.h"
#include "base/text/ascii.h"

namespace firn::s3 {
namespace {

std::shared_ptr<SSL_CTX> SelfSignedContext(const std::string& certificate_path) {
  const std::shared_ptr<EVP_PKEY> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"),
                                      EVP_PKEY_free);
  const std::shared_ptr<X509> certificate(X509_new(), X509_free);
  X509* x509 = certificate.get();
  X509_gmtime_adj(X509_getm_notBefore(x509), -3600);
  X509_gmtime_adj(X509_getm_notAfter(x509), 3600);
  X509_NAME_add_entry_by_txt(X509_get_subject_name(x509), "CN", MBSTRING_ASC,
                             reinterpret_cast<const unsigned char*>("localhost"), -1, -1, 0);
  X509_set_issuer_name(x509, X509_get_subject_name(x509));
  X509_set_pubkey(x509, key.get());
  FIRN_CHECK(X509_sign(x509, key.get(), nullptr) > 0);
  const std::shared_ptr<BIO> file(BIO_new_file(certificate_path.c_str(), "w"), BIO_free);
  FIRN_CHECK(PEM_write_bio_X509(file.get(), x509) == 1);
  std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  FIRN_CHECK(SSL_CTX_use_cert_and_key(context.get(), x509, key.get(), nullptr, 1) == 1);
  return context;
}

class MockConnection {
 public:
  MockConnection(int socket, SSL_CTX* tls)
      : stream_(BIO_new_socket(socket, BIO_NOCLOSE), BIO_free_all) {
    if (tls != nullptr) {
      stream_.reset(BIO_push(BIO_new_ssl(tls, /*client=*/0), stream_.release()));
    }
  }

  std::optional<MockRequest> Read() {
    while (input_.find("\r\n\r\n") == input_.npos) {
      if (!Fill()) {
        return std::nullopt;
      }
    }
    std::istringstream head(Take(input_.find("\r\n\r\n") + 4));
    MockRequest request;
    std::string line;
    std::getline(head >> request.method >> request.target, line);
    while (std::getline(head, line) && line != "\r") {
      const std::string name = text::LowerCase(line.substr(0, line.find(':')));
      FIRN_CHECK(request.headers.emplace(name, text::Trim(line.substr(name.size() + 1))).second,
                 name);
    }
    if (request.headers.contains("expect")) {
      Write("HTTP/1.1 100 Continue\r\n\r\n");
    }
    const std::size_t length = ParseNumber(request.Header("content-length")).value_or(0);
    while (input_.size() < length) {
      if (!Fill()) {
        return std::nullopt;
      }
    }
    request.body = Take(length);
    return request;
  }

  void Write(std::string_view bytes) {
    std::size_t count = 0;
    while (!bytes.empty() && BIO_write_ex(stream_.get(), bytes.data(), bytes.size(), &count) == 1) {
      bytes.remove_prefix(count);
    }
  }

 private:
  bool Fill() {
    std::size_t count = 0;
    BIO_read_ex(stream_.get(), buffer_.data(), buffer_.size(), &count);
    input_.append(buffer_, 0, count);
    return count > 0;
  }
  std::string Take(std::size_t count) {
    std::string taken = input_.substr(0, count);
    input_.erase(0, count);
    return taken;
  }

  std::unique_ptr<BIO, void (*)(BIO*)> stream_;
  std::string buffer_ = std::string(64 << 10, '\0');
  std::string input_;
};

}  // namespace

std::string MockRequest::Header(const std::string& name) const {
  return headers.contains(name) ? headers.at(name) : "";
}

MockHttpServer::MockHttpServer(Handler handler, const std::string& certificate_path)
    : handler_(std::move(handler)),
      tls_(certificate_path.empty() ? nullptr : SelfSignedContext(certificate_path)),
      listener_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t length = sizeof address;
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  FIRN_CHECK(::bind(listener_.get(), generic, length) == 0 && ::listen(listener_.get(), 128) == 0 &&
             ::getsockname(listener_.get(), generic, &length) == 0);
  port_ = ntohs(address.sin_port);
  acceptor_ = std::jthread([this] { Accept(); });
}

MockHttpServer::~MockHttpServer() {
  ::shutdown(listener_.get(), SHUT_RDWR);
  acceptor_.join();
  for (const posix::Descriptor& socket : sockets_) {
    ::shutdown(socket.get(), SHUT_RDWR);
  }
}

std::string MockHttpServer::Url(const std::string& host) const {
  return (tls_ ? "https://" : "http://") + host + ":" + std::to_string(port_);
}

void MockHttpServer::Accept() {
  sigset_t signals;  // Only the server's threads ignore a broken pipe: the client must survive one.
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGPIPE);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  for (int socket = 0;
       (socket = ::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC)) >= 0;) {
    const int on = 1;
    ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ++accepted_;
    sockets_.emplace_back(socket);
    threads_.emplace_back([this, socket] {
      Serve(socket);
      ::shutdown(socket, SHUT_RDWR);
    });
  }
}

void MockHttpServer::Serve(int socket) {
  using enum MockReply::Delivery;
  MockConnection connection(socket, tls_.get());
  while (const std::optional<MockRequest> request = connection.Read()) {
    MockReply reply = handler_(*request);
    reply.headers["Content-Length"] = std::to_string(reply.body.size());
    std::string text = "HTTP/1.1 " + std::to_string(reply.status) + " Mock\r\n";
    for (const auto& [name, value] : reply.headers) {
      text.append(name).append(": ").append(value).append("\r\n");
    }
    text.append("\r\n").append(reply.body);
    if (reply.delivery == kWhole || reply.delivery == kCutShort) {
      text.resize(text.size() - (reply.delivery == kCutShort ? 1 : 0));
      connection.Write(text);
    }
    if (reply.delivery == kCutShort || reply.delivery == kLost) {
      return;
    }
  }
}

}  // namespace firn::s3
