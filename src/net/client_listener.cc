// SPDX-License-Identifier: Apache-2.0
#include "net/client_listener.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <string>
#include <utility>

#include "base/check.h"

namespace firn::net {

namespace {

// For each socket in a round, so that the others are not starved.
constexpr int kAcceptsMax = 1'024;
// Backoff after running out of memory or descriptors.
constexpr int kBackoffMs = 20;
// Drops a connection whose sent data stays unacknowledged for this long.
constexpr int kUserTimeoutMs = 30'000;

// Resource exhaustion, as opposed to a problem with the socket.
bool IsShortage(int error) {
  return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

}  // namespace

Result<void> ClientListener::BindList(const std::string& endpoints, AddressList list) {
  FIRN_TRY_ASSIGN(BoundEndpoints bound, BoundEndpoints::Bind(endpoints));
  FIRN_TRY(bound.Listen());
  for (BoundEndpoints::Socket& socket : bound.sockets) {
    sockets_.push_back({.bound = std::move(socket.bound),
                        .options = {.tls = socket.has_tls_scheme || !socket.has_plaintext_scheme,
                                    .plaintext = socket.has_plaintext_scheme,
                                    .list = list}});
  }
  if (address_.empty()) {
    address_ = bound.address;
  }
  return {};
}

Result<std::unique_ptr<ClientListener>> ClientListener::Bind(const std::string& addresses) {
  std::unique_ptr<ClientListener> listener(new ClientListener);
  FIRN_TRY(listener->BindList(addresses, AddressList::kOnly));
  std::array<int, 2> pipe{};
  if (::pipe2(pipe.data(), O_CLOEXEC | O_NONBLOCK) != 0) {
    return posix::SystemError("create a pipe for", addresses, errno);
  }
  listener->wake_read_ = posix::Descriptor(pipe[0]);
  listener->wake_write_ = posix::Descriptor(pipe[1]);
  FIRN_TRY_ASSIGN(listener->reserve_, posix::OpenDescriptor("open", "/dev/null", O_RDONLY));
  return listener;
}

Result<void> ClientListener::BindSecondList(const std::string& addresses) {
  for (Socket& socket : sockets_) {
    socket.options.list = AddressList::kFirst;
  }
  return BindList(addresses, AddressList::kSecond);
}

ClientListener::~ClientListener() { Stop(); }

void ClientListener::Start(Scheduler& scheduler, const Clock& clock, const ConnectionLimits& limits,
                           SocketHandler take) {
  limiter_ = std::make_shared<ConnectionLimiter>(ConnectionLimiter::Policy{
      .total = limits.total,
      .per_client = limits.per_client != 0 ? limits.per_client : limits.total - limits.total / 10,
      .grace = ConnectionLimiter::Grace{.clock = clock, .period = limits.first_request_timeout},
      .descriptors = descriptors_});
  take_ = std::move(take);
  lane_.emplace(scheduler, LaneOptions{.name = "firn-accept"});
  lane_->Submit([this] { Run(); });
}

void ClientListener::Stop() {
  if (lane_) {
    const char byte = 0;
    static_cast<void>(posix::RetryOnEintr([&] { return ::write(wake_write_.get(), &byte, 1); }));
    lane_.reset();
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
  for (const Socket& socket : sockets_) {
    polled.push_back({.fd = socket.bound.descriptor(), .events = POLLIN, .revents = 0});
  }
  bool backs_off = false;
  for (;;) {
    // While backing off, poll only for Stop.
    const int ready =
        ::poll(polled.data(), backs_off ? 1 : polled.size(), backs_off ? kBackoffMs : -1);
    if (ready < 0 && errno != EINTR) {
      backs_off = true;
      continue;
    }
    if (ready > 0 && (polled[0].revents & POLLIN) != 0) {
      return;
    }
    const bool looked = !backs_off && ready > 0;
    backs_off = false;
    for (std::size_t i = 1; looked && i < polled.size(); ++i) {
      if (polled[i].revents != 0 && !AcceptAll(i - 1)) {
        backs_off = true;
      }
      polled[i].fd = sockets_[i - 1].bound.descriptor();
    }
  }
}

bool ClientListener::AcceptAll(std::size_t socket) {
  const int listener = sockets_[socket].bound.descriptor();
  for (int i = 0; i < kAcceptsMax; ++i) {
    posix::Descriptor connection(
        ::accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (connection.valid()) {
      Take(std::move(connection), sockets_[socket].options);
      continue;
    }
    if (errno == EAGAIN || errno == EWOULDBLOCK) {
      return true;
    }
    if (errno == EINVAL) {
      return ListenAgain(socket);
    }
    // Errors other than shortages affect only that one connection.
    if (IsShortage(errno) && !RefuseWithReserve(listener)) {
      return false;
    }
  }
  return true;
}

// Replaces a socket that was shut down externally, because it cannot listen again.
bool ClientListener::ListenAgain(std::size_t socket) {
  BoundSocket& old = sockets_[socket].bound;
  Result<BoundSocket> bound = BoundSocket::Bind(old.address(), old.name());
  if (!bound || !bound->Listen()) {
    return false;
  }
  old = std::move(bound).value();
  return true;
}

void ClientListener::Take(posix::Descriptor connection, AddressOptions options) {
  const int descriptor = connection.get();
  auto socket = std::make_shared<AcceptedSocket>(std::move(connection), options);
  const auto evict = [weak = std::weak_ptr<AcceptedSocket>(socket)] {
    if (const std::shared_ptr<AcceptedSocket> evicted = weak.lock()) {
      ::shutdown(evicted->descriptor(), SHUT_RDWR);  // Its owner sees it hang up and closes it.
    }
  };
  auto slot = limiter_->Admit({.address = socket->address(), .evict = evict});
  if (slot == nullptr) {
    return Refuse(descriptor);
  }
  socket->SetSlot(std::move(slot));
  socket->set_trust(trust_rule_(descriptor));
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
  if (!reserve_.valid()) {  // Another thread took the descriptor last time.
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

}  // namespace firn::net
