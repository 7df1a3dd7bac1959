// SPDX-License-Identifier: Apache-2.0
#include "net/client_listener.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/list_items.h"

namespace firn::server {

namespace {

constexpr int kBacklog = 1'024;
// Backoff after running out of memory or descriptors.
constexpr int kBackoffMs = 20;
// Drops a connection whose sent data stays unacknowledged for this long.
constexpr int kUserTimeoutMs = 30'000;

// Resource exhaustion, as opposed to a problem with the socket.
bool IsShortage(int error) {
  return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

}  // namespace

// Skips addresses that this machine lacks, such as ::1 with IPv6 disabled, as long as one binds.
// Fails if the port is in use on any address.
Result<std::uint16_t> ClientListener::BindOne(const std::string& address, AddressOptions options) {
  FIRN_TRY_ASSIGN(std::vector<SocketAddress> resolved, Resolve(address));
  std::uint16_t port = 0;
  for (SocketAddress& at : resolved) {
    if (port != 0) {  // Reuse the first socket's port.
      at.SetPort(port);
    }
    const auto same = static_cast<std::size_t>(std::ranges::find(bound_, at) - bound_.begin());
    if (same < bound_.size() && options_[same].list == options.list) {  // Listed twice.
      options_[same].tls |= options.tls;
      options_[same].plaintext |= options.plaintext;
      port = PortOf(sockets_[same]);
      continue;
    }
    Result<posix::Descriptor> bound = BindTo(at, address);
    const bool is_absent = !bound && bound.error().code == ErrorCode::kNotFound;
    const bool has_other = port != 0 || &at != &resolved.back();
    if (is_absent && has_other) {
      continue;
    }
    FIRN_TRY_ASSIGN(posix::Descriptor socket, std::move(bound));
    if (::listen(socket.get(), kBacklog) != 0) {
      return posix::SystemError("listen on", address, errno);
    }
    port = PortOf(socket);
    at.SetPort(port);
    sockets_.push_back(std::move(socket));
    bound_.push_back(at);
    options_.push_back(options);
  }
  return port;
}

Result<void> ClientListener::BindList(const std::string& addresses, AddressOptions options) {
  std::uint16_t first_port = 0;
  for (const std::string& entry : ListItems(addresses)) {
    const std::string address =
        StripHttpScheme(entry.ends_with(":0") ? WithPort(entry, first_port) : entry);
    options.plaintext = entry.starts_with("http://");
    options.tls = !options.plaintext;
    FIRN_TRY_ASSIGN(const std::uint16_t port, BindOne(address, options));
    first_port = first_port == 0 ? port : first_port;
    if (address_.empty()) {
      address_ = WithPort(address, port);
    }
  }
  return {};
}

Result<std::unique_ptr<ClientListener>> ClientListener::Bind(const std::string& addresses,
                                                             const std::string& second_addresses) {
  std::unique_ptr<ClientListener> listener(new ClientListener);
  const AddressList first = second_addresses.empty() ? AddressList::kOnly : AddressList::kFirst;
  FIRN_TRY(listener->BindList(addresses, {.list = first}));
  if (listener->sockets_.empty()) {
    return Error{ErrorCode::kInvalidArgument, "listen on " + addresses + ": expected host:port"};
  }
  FIRN_TRY(listener->BindList(second_addresses, {.list = AddressList::kSecond}));
  std::array<int, 2> pipe{};
  if (::pipe2(pipe.data(), O_CLOEXEC | O_NONBLOCK) != 0) {
    return posix::SystemError("create a pipe for", addresses, errno);
  }
  listener->wake_read_ = posix::Descriptor(pipe[0]);
  listener->wake_write_ = posix::Descriptor(pipe[1]);
  FIRN_TRY_ASSIGN(listener->reserve_, posix::OpenDescriptor("open", "/dev/null", O_RDONLY));
  return listener;
}

ClientListener::~ClientListener() { Stop(); }

void ClientListener::Start(const Clock& clock, const ConnectionLimits& limits, SocketHandler take) {
  limiter_ = std::make_shared<ConnectionLimiter>(ConnectionLimiter::Policy{
      .total = limits.total,
      .per_client = limits.per_client != 0 ? limits.per_client : limits.total - limits.total / 10,
      .grace = ConnectionLimiter::Grace{.clock = clock, .period = limits.first_request_timeout},
      .descriptors = descriptors_});
  take_ = std::move(take);
  thread_ = std::make_unique<WorkerPool>("firn-accept", 1);
  thread_->Post([this] { Run(); });
}

void ClientListener::Stop() {
  if (thread_) {
    const char byte = 0;
    static_cast<void>(posix::RetryOnEintr([&] { return ::write(wake_write_.get(), &byte, 1); }));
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
      polled[i].fd = sockets_[i - 1].get();
    }
  }
}

bool ClientListener::AcceptAll(std::size_t socket) {
  const int listener = sockets_[socket].get();
  // Bounded, so that other sockets are not starved.
  for (int i = 0; i < kBacklog; ++i) {
    posix::Descriptor connection(
        ::accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (connection.valid()) {
      Take(std::move(connection), options_[socket]);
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
  Result<posix::Descriptor> bound = BindTo(bound_[socket], address_);
  if (!bound || ::listen(bound->get(), kBacklog) != 0) {
    return false;
  }
  sockets_[socket] = std::move(bound).value();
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

}  // namespace firn::server
