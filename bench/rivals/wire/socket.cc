// SPDX-License-Identifier: Apache-2.0
#include "rivals/wire/socket.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

namespace firn::bench {
namespace {

sockaddr_in LoopbackAddress(std::uint16_t port) {
  return {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
}

}  // namespace

Socket::Socket(int descriptor) : descriptor_(descriptor) {
  const int on = 1;
  Expect(::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0,
         "cannot open a socket");
}

Socket Socket::Connect(std::uint16_t port) {
  Socket socket(::socket(AF_INET, SOCK_STREAM, 0));
  sockaddr_in address = LoopbackAddress(port);
  Expect(::connect(socket.descriptor(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0,
         "cannot connect to the server");
  return socket;
}

Socket Socket::Listen() {
  Socket socket(::socket(AF_INET, SOCK_STREAM, 0));
  sockaddr_in address = LoopbackAddress(0);
  Expect(::bind(socket.descriptor(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0 &&
             ::listen(socket.descriptor(), SOMAXCONN) == 0,
         "cannot listen on loopback");
  return socket;
}

Socket Socket::Accept() const { return Socket(::accept(descriptor(), nullptr, nullptr)); }

std::uint16_t Socket::LocalPort() const {
  sockaddr_in address{};
  socklen_t size = sizeof address;
  ::getsockname(descriptor(), reinterpret_cast<sockaddr*>(&address), &size);
  return ntohs(address.sin_port);
}

void Socket::StartTls(const std::string& application_protocol) {
  static SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
  tls_.reset(SSL_new(context));
  Expect(tls_ != nullptr, "cannot initialize TLS");
  const std::string list = static_cast<char>(application_protocol.size()) + application_protocol;
  SSL_set_alpn_protos(tls_.get(), reinterpret_cast<const unsigned char*>(list.data()),
                      static_cast<unsigned>(list.size()));
  SSL_set_fd(tls_.get(), descriptor());
  Expect(SSL_connect(tls_.get()) == 1, "the TLS handshake failed");
  SSL_set_read_ahead(tls_.get(), 1);
  SSL_clear_mode(tls_.get(), SSL_MODE_AUTO_RETRY);  // A read would block after a session ticket.
}

bool Socket::Receive() {
  thread_local std::array<char, 256 << 10> buffer;
  if (!tls_) {
    const ssize_t size = ::recv(descriptor(), buffer.data(), buffer.size(), 0);
    input.append(buffer.data(), size > 0 ? static_cast<std::size_t>(size) : 0);
    return size > 0;
  }
  do {
    if (std::size_t size = 0; SSL_read_ex(tls_.get(), buffer.data(), buffer.size(), &size) == 1) {
      input.append(buffer.data(), size);
    } else if (SSL_get_error(tls_.get(), 0) != SSL_ERROR_WANT_READ) {
      return false;
    }
  } while (SSL_has_pending(tls_.get()) == 1);
  return true;
}

void Socket::Flush() {
  posix::TransferAll(output.size(), [&](std::size_t done) -> ssize_t {
    const std::string_view rest = std::string_view(output).substr(done);
    return tls_ ? SSL_write(tls_.get(), rest.data(), static_cast<int>(rest.size()))
                : ::send(descriptor(), rest.data(), rest.size(), MSG_NOSIGNAL);
  });
  output.clear();
}

void SocketPoller::Watch(int descriptor, std::uint64_t tag) {
  epoll_event event{EPOLLIN, {.u64 = tag}};
  Expect(::epoll_ctl(descriptor_.get(), EPOLL_CTL_ADD, descriptor, &event) == 0,
         "cannot watch a socket");
}

std::span<const epoll_event> SocketPoller::Wait(int timeout_ms) {
  const int count = posix::RetryOnEintr([&] {
    return ::epoll_wait(descriptor_.get(), events_.data(), static_cast<int>(events_.size()),
                        timeout_ms);
  });
  Expect(count >= 0, "cannot wait for the sockets");
  return {events_.data(), static_cast<std::size_t>(count)};
}

}  // namespace firn::bench
