// SPDX-License-Identifier: Apache-2.0
#include "rpc/client_listener.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <utility>

#include "base/check.h"
#include "rpc/socket_address.h"

namespace firn::server {
namespace {

constexpr int kBacklog = 1'024;
// How long to leave a socket alone that cannot be served for want of memory or descriptors.
constexpr int kRestMs = 20;
// An answer that nobody acknowledges for so long ends its connection.
constexpr int kUserTimeoutMs = 30'000;

// Without descriptors or memory, there is nothing wrong with the socket itself.
bool IsShortage(int error) {
  return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

}  // namespace

// A name may stand for an address that the machine does not have, such as ::1 where IPv6 is off:
// one that can be had is enough. A port that somebody else has on any of them is taken.
Result<std::unique_ptr<ClientListener>> ClientListener::Bind(const std::string& address) {
  std::unique_ptr<ClientListener> listener(new ClientListener);
  FIRN_TRY_ASSIGN(std::vector<SocketAddress> resolved, Resolve(address));
  std::uint16_t port = 0;
  for (SocketAddress& at : resolved) {
    if (port != 0) {  // The port that was taken at the first.
      at.SetPort(port);
    }
    Result<posix::Descriptor> bound = BindTo(at, address);
    const bool is_absent = !bound && bound.error().code == ErrorCode::kNotFound;
    const bool has_other = !listener->sockets_.empty() || &at != &resolved.back();
    if (is_absent && has_other) {
      continue;
    }
    FIRN_TRY_ASSIGN(posix::Descriptor socket, std::move(bound));
    if (::listen(socket.get(), kBacklog) != 0) {
      return posix::SystemError("listen on", address, errno);
    }
    port = PortOf(socket);
    at.SetPort(port);
    listener->sockets_.push_back(std::move(socket));
    listener->bound_.push_back(at);
  }
  listener->address_ = WithPort(address, port);
  std::array<int, 2> pipe{};
  if (::pipe2(pipe.data(), O_CLOEXEC | O_NONBLOCK) != 0) {
    return posix::SystemError("make a pipe for", address, errno);
  }
  listener->wake_read_ = posix::Descriptor(pipe[0]);
  listener->wake_write_ = posix::Descriptor(pipe[1]);
  FIRN_TRY_ASSIGN(listener->reserve_, posix::OpenDescriptor("open", "/dev/null", O_RDONLY));
  return listener;
}

ClientListener::~ClientListener() { Stop(); }

void ClientListener::Start(const Clock& clock, const ConnectionLimits& limits, SocketHandler take) {
  connections_ = std::make_shared<ConnectionTable>(clock, limits);
  take_ = std::move(take);
  thread_ = std::make_unique<WorkerPool>("firn-accept", 1);
  thread_->Post([this] { Run(); });
}

void ClientListener::Stop() {
  if (thread_) {
    const char byte = 0;
    static_cast<void>(posix::Uninterrupted([&] { return ::write(wake_write_.get(), &byte, 1); }));
    thread_.reset();
  }
  sockets_.clear();
}

ClientListener::Statistics ClientListener::GetStatistics() const {
  return {.accepted = accepted_.load(std::memory_order_relaxed),
          .refused = refused_.load(std::memory_order_relaxed)};
}

void ClientListener::Run() {
  std::vector<pollfd> polled;
  polled.push_back({.fd = wake_read_.get(), .events = POLLIN, .revents = 0});
  for (const posix::Descriptor& socket : sockets_) {
    polled.push_back({.fd = socket.get(), .events = POLLIN, .revents = 0});
  }
  bool rests = false;
  for (;;) {
    // While it rests it listens to nothing but the end.
    const int ready = ::poll(polled.data(), rests ? 1 : polled.size(), rests ? kRestMs : -1);
    if (ready < 0 && errno != EINTR) {
      rests = true;
      continue;
    }
    if (ready > 0 && (polled[0].revents & POLLIN) != 0) {
      return;
    }
    const bool looked = !rests && ready > 0;
    rests = false;
    for (std::size_t i = 1; looked && i < polled.size(); ++i) {
      if (polled[i].revents != 0 && !AcceptAll(i - 1)) {
        rests = true;
      }
      polled[i].fd = sockets_[i - 1].get();
    }
  }
}

bool ClientListener::AcceptAll(std::size_t socket) {
  const int listener = sockets_[socket].get();
  // Others have their turn after so many.
  for (int i = 0; i < kBacklog; ++i) {
    posix::Descriptor connection(
        ::accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (connection.valid()) {
      Take(std::move(connection));
      continue;
    }
    if (errno == EAGAIN || errno == EWOULDBLOCK) {
      return true;
    }
    if (errno == EINVAL) {
      return ListenAgain(socket);
    }
    // Anything else is about that one connection, which is gone.
    if (IsShortage(errno) && !RefuseWithReserve(listener)) {
      return false;
    }
  }
  return true;
}

// A socket that was shut down from outside never listens again: another takes its place.
bool ClientListener::ListenAgain(std::size_t socket) {
  Result<posix::Descriptor> bound = BindTo(bound_[socket], address_);
  if (!bound || ::listen(bound->get(), kBacklog) != 0) {
    return false;
  }
  sockets_[socket] = std::move(bound).value();
  return true;
}

void ClientListener::Take(posix::Descriptor connection) {
  const int descriptor = connection.get();
  auto socket = std::make_shared<AcceptedSocket>(std::move(connection));
  if (!connections_->Admit(*socket)) {
    return Refuse(descriptor);
  }
  const int on = 1;
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_USER_TIMEOUT, &kUserTimeoutMs, sizeof kUserTimeoutMs);
  accepted_.fetch_add(1, std::memory_order_relaxed);
  take_(std::move(socket));
}

// Makes closing the connection reset it, which leaves no socket in TIME_WAIT.
void ClientListener::Refuse(int connection) {
  const linger now{.l_onoff = 1, .l_linger = 0};
  ::setsockopt(connection, SOL_SOCKET, SO_LINGER, &now, sizeof now);
  refused_.fetch_add(1, std::memory_order_relaxed);
}

bool ClientListener::RefuseWithReserve(int listener) {
  if (!reserve_.valid()) {  // Something else was quicker the last time.
    reserve_ = posix::Descriptor(::open("/dev/null", O_RDONLY | O_CLOEXEC));
    return false;
  }
  reserve_ = posix::Descriptor();
  posix::Descriptor connection(::accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  const bool has_refused = connection.valid();
  if (has_refused) {
    Refuse(connection.get());
    connection = posix::Descriptor();
  }
  reserve_ = posix::Descriptor(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  return has_refused;
}

}  // namespace firn::server
