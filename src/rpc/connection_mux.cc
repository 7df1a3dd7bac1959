// SPDX-License-Identifier: Apache-2.0
#include "rpc/connection_mux.h"

#include <openssl/ssl.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace firn::rpc {

namespace {

constexpr std::string_view kHttp2Begin = "PRI";
constexpr char kTlsHandshakeRecord = 0x16;
// Peek limit. A longer ClientHello is assumed to be gRPC.
constexpr std::size_t kPeekBytesMax = std::size_t{16} << 10;

struct Hello {
  bool is_complete = false;
  bool speaks_http1 = true;  // The default without ALPN.
  bool speaks_http2 = false;
};

// Lets OpenSSL parse the ClientHello, then aborts the handshake.
int OnClientHello(SSL* connection, int*, void*) {
  Hello& hello = *static_cast<Hello*>(SSL_get_app_data(connection));
  hello.is_complete = true;
  const unsigned char* protocols = nullptr;
  std::size_t size = 0;
  if (SSL_client_hello_get0_ext(connection, TLSEXT_TYPE_application_layer_protocol_negotiation,
                                &protocols, &size) == 1) {
    const std::string_view names(reinterpret_cast<const char*>(protocols), size);
    hello.speaks_http1 = names.contains("\x08http/1.1");
    hello.speaks_http2 = names.contains("\x02h2");
  }
  return SSL_CLIENT_HELLO_ERROR;
}

Hello ReadHello(std::string_view begin) {
  static const std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> context = [] {
    std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> made(SSL_CTX_new(TLS_server_method()),
                                                      SSL_CTX_free);
    SSL_CTX_set_client_hello_cb(made.get(), OnClientHello, nullptr);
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
  if (!begin.empty() && begin.front() != kTlsHandshakeRecord) {
    return ClientProtocol::kEither;  // Its handshake fails with an explanation.
  }
  const Hello hello = ReadHello(begin);
  if (!hello.is_complete && begin.size() < kPeekBytesMax) {
    return std::nullopt;
  }
  if (!hello.is_complete || !hello.speaks_http1) {
    return ClientProtocol::kGrpc;
  }
  return hello.speaks_http2 ? ClientProtocol::kEither : ClientProtocol::kHttp;
}

struct ConnectionMux::State {
  const Setup setup;
  bool is_ending = false;  // Loop thread only.
};

// A connection whose protocol is still unknown. Edge-triggered (EPOLLET), because peeked bytes stay
// in the socket.
class ConnectionMux::PendingConnection final : public net::EventLoop::Connection {
 public:
  PendingConnection(std::shared_ptr<State> state, std::shared_ptr<net::AcceptedSocket> socket)
      : state_(std::move(state)), socket_(std::move(socket)) {}

  int descriptor() const override { return socket_ ? socket_->descriptor() : -1; }
  void OnReady(std::uint32_t) override {
    if (state_->is_ending || is_over_) {
      return;
    }
    std::array<char, kPeekBytesMax> begin;
    const ssize_t size = posix::RetryOnEintr(
        [&] { return ::recv(descriptor(), begin.data(), begin.size(), MSG_PEEK); });
    const Setup& setup = state_->setup;
    net::AddressOptions& allowed = socket_->options();
    if (size > 0 && allowed.tls && begin[0] == kTlsHandshakeRecord) {
      allowed.plaintext = false;
    }
    const bool has_tls = setup.has_tls && !allowed.plaintext;
    if (size <= 0) {
      is_over_ = size == 0 || errno != EAGAIN;
      return;
    }
    const std::optional<ClientProtocol> protocol =
        ProtocolOf({begin.data(), static_cast<std::size_t>(size)}, has_tls);
    is_over_ = protocol.has_value();
    if (const net::SocketHandler* take = protocol ? HandlerFor(*protocol) : nullptr) {
      setup.loop.StopWatching(*this);
      (*take)(std::move(socket_));
    }
  }
  void OnDeadline() override { is_over_ = true; }
  bool Flush() override { return !is_over_ && !state_->is_ending; }

 private:
  // Returns null if the address does not serve the protocol. Only HTTP/1.1 keeps a spare connection
  // to monitoring.
  const net::SocketHandler* HandlerFor(ClientProtocol protocol) const {
    const Setup& setup = state_->setup;
    const net::AddressList list = socket_->options().list;
    if (protocol == ClientProtocol::kHttp || socket_->is_spare()) {
      const bool is_served = protocol != ClientProtocol::kGrpc && list != net::AddressList::kFirst;
      return is_served ? &setup.take_http : nullptr;
    }
    if (list == net::AddressList::kSecond) {
      return protocol == ClientProtocol::kGrpc ? &setup.take_http2 : &setup.take_http;
    }
    const bool is_grpc = protocol == ClientProtocol::kGrpc || list == net::AddressList::kFirst;
    return is_grpc ? &setup.take_grpc : &setup.take_http2;
  }

  const std::shared_ptr<State> state_;
  std::shared_ptr<net::AcceptedSocket> socket_;
  bool is_over_ = false;
};

ConnectionMux::ConnectionMux(Setup setup)
    : state_(std::make_shared<State>(State{.setup = std::move(setup)})) {}

ConnectionMux::~ConnectionMux() {
  state_->setup.loop.PostAndWait([this] { state_->is_ending = true; });
}

void ConnectionMux::Add(std::shared_ptr<net::AcceptedSocket> socket) {
  state_->setup.loop.Post([state = state_, socket = std::move(socket)] {
    if (state->is_ending) {
      return;
    }
    net::EventLoop& loop = state->setup.loop;
    auto pending = std::make_unique<PendingConnection>(state, socket);
    PendingConnection& added = *pending;
    if (loop.Add(std::move(pending), EPOLLIN | EPOLLRDHUP | EPOLLET)) {
      loop.SetDeadline(added, loop.now() + state->setup.patience);
    }
  });
}

}  // namespace firn::rpc
