// SPDX-License-Identifier: Apache-2.0
#include "rpc/connection_mux.h"

#include <openssl/ssl.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <string>
#include <utility>

namespace firn::server {
namespace {

constexpr std::string_view kHttp2Begin = "PRI";
// A ClientHello; one that is longer is taken for gRPC's.
constexpr std::size_t kLookedAtMax = std::size_t{16} << 10;

struct Hello {
  bool has_come = false;
  bool speaks_http1 = true;  // If it does not say what it speaks.
};

// OpenSSL takes the ClientHello apart, and is stopped as soon as it has.
int TakeHello(SSL* connection, int*, void*) {
  Hello& hello = *static_cast<Hello*>(SSL_get_app_data(connection));
  hello.has_come = true;
  const unsigned char* protocols = nullptr;
  std::size_t size = 0;
  if (SSL_client_hello_get0_ext(connection, TLSEXT_TYPE_application_layer_protocol_negotiation,
                                &protocols, &size) == 1) {
    const std::string_view names(reinterpret_cast<const char*>(protocols), size);
    hello.speaks_http1 = names.find("http/1.1") != std::string_view::npos;
  }
  return SSL_CLIENT_HELLO_ERROR;
}

Hello ReadHello(std::string_view begin) {
  static const std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> context = [] {
    std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> made(SSL_CTX_new(TLS_server_method()),
                                                      SSL_CTX_free);
    SSL_CTX_set_client_hello_cb(made.get(), TakeHello, nullptr);
    return made;
  }();
  Hello hello;
  const std::unique_ptr<SSL, void (*)(SSL*)> connection(SSL_new(context.get()), SSL_free);
  SSL_set_app_data(connection.get(), &hello);
  BIO* input = BIO_new_mem_buf(begin.data(), static_cast<int>(begin.size()));
  BIO_set_mem_eof_return(input, -1);
  SSL_set_bio(connection.get(), input, BIO_new(BIO_s_mem()));  // It owns both.
  SSL_accept(connection.get());
  return hello;
}

}  // namespace

std::optional<ClientProtocol> ProtocolOf(std::string_view begin, bool has_tls) {
  if (!has_tls) {
    const std::size_t common = std::min(begin.size(), kHttp2Begin.size());
    if (begin.substr(0, common) != kHttp2Begin.substr(0, common)) {
      return ClientProtocol::kHttp;
    }
    return common == kHttp2Begin.size() ? std::optional(ClientProtocol::kGrpc) : std::nullopt;
  }
  const Hello hello = ReadHello(begin);
  if (!hello.has_come && begin.size() < kLookedAtMax) {
    return std::nullopt;
  }
  return hello.has_come && hello.speaks_http1 ? ClientProtocol::kHttp : ClientProtocol::kGrpc;
}

struct ConnectionMux::State {
  const Setup setup;
  bool is_ending = false;  // Of the loop's thread.
};

// A connection until it is known what it speaks. It is told of new bytes alone (EPOLLET): those
// that are there stay there.
class ConnectionMux::Newcomer final : public EventLoop::Connection {
 public:
  Newcomer(std::shared_ptr<State> state, std::shared_ptr<AcceptedSocket> socket)
      : state_(std::move(state)), socket_(std::move(socket)) {}

  int descriptor() const override { return socket_ ? socket_->descriptor() : -1; }
  void OnReady(std::uint32_t) override {
    if (!state_->is_ending) {
      Look();
    }
  }
  void OnDeadline() override { is_over_ = true; }
  bool Flush() override { return !is_over_ && !state_->is_ending; }

 private:
  void Look() {
    std::array<char, kLookedAtMax> begin;
    const ssize_t size = posix::Uninterrupted(
        [&] { return ::recv(descriptor(), begin.data(), begin.size(), MSG_PEEK); });
    const Setup& setup = state_->setup;
    const std::optional<ClientProtocol> protocol =
        size <= 0 ? std::nullopt
                  : ProtocolOf({begin.data(), static_cast<std::size_t>(size)}, setup.has_tls);
    is_over_ = protocol || size == 0 || (size < 0 && errno != EAGAIN);
    if (protocol) {
      setup.loop.StopWatching(*this);
      (protocol == ClientProtocol::kGrpc ? setup.take_grpc : setup.take_http)(std::move(socket_));
    }
  }

  const std::shared_ptr<State> state_;
  std::shared_ptr<AcceptedSocket> socket_;
  bool is_over_ = false;
};

ConnectionMux::ConnectionMux(Setup setup)
    : state_(std::make_shared<State>(State{.setup = std::move(setup)})) {}

// Those that wait are closed when their time is up.
ConnectionMux::~ConnectionMux() {
  state_->setup.loop.PostAndWait([this] { state_->is_ending = true; });
}

void ConnectionMux::Add(std::shared_ptr<AcceptedSocket> socket) {
  state_->setup.loop.Post([state = state_, socket = std::move(socket)] {
    if (state->is_ending) {
      return;
    }
    EventLoop& loop = state->setup.loop;
    auto newcomer = std::make_unique<Newcomer>(state, socket);
    Newcomer& added = *newcomer;
    if (loop.Add(std::move(newcomer), EPOLLIN | EPOLLRDHUP | EPOLLET)) {
      loop.SetDeadline(added, loop.now() + state->setup.patience);
    }
  });
}

}  // namespace firn::server
