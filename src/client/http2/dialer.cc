// SPDX-License-Identifier: Apache-2.0
#include "client/http2/dialer.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "env/descriptor_table.h"

namespace firn::client::http2 {

namespace {

constexpr std::chrono::milliseconds kNextAddressDelay{250};

void SetSocketOption(int socket, int level, int name, int value) {
  ::setsockopt(socket, level, name, &value, sizeof(value));
}

int OpenSocket(int family) {
#ifdef __APPLE__
  const int socket = ::socket(family, SOCK_STREAM, 0);
  if (socket >= 0) {
    ::fcntl(socket, F_SETFD, FD_CLOEXEC);
    ::fcntl(socket, F_SETFL, O_NONBLOCK);
    SetSocketOption(socket, SOL_SOCKET, SO_NOSIGPIPE, 1);
  }
  return socket;
#else
  return ::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
#endif
}

// With keepalives, the kernel ends a long call within a minute after the node's machine has
// vanished.
void TuneTcp(int socket) {
  SetSocketOption(socket, IPPROTO_TCP, TCP_NODELAY, 1);
  SetSocketOption(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
#ifdef __APPLE__
  SetSocketOption(socket, IPPROTO_TCP, TCP_KEEPALIVE, 30);
#else
  SetSocketOption(socket, IPPROTO_TCP, TCP_KEEPIDLE, 30);
#endif
  SetSocketOption(socket, IPPROTO_TCP, TCP_KEEPINTVL, 5);
  SetSocketOption(socket, IPPROTO_TCP, TCP_KEEPCNT, 6);
}

// Returns 0, EINPROGRESS or the error.
int ConnectStatus(int socket) {
  pollfd watched{socket, POLLOUT, 0};
  if (::poll(&watched, 1, 0) <= 0) {
    return EINPROGRESS;
  }
  int error = 0;
  socklen_t size = sizeof(error);
  return ::getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

}  // namespace

struct Dialer::Lookup {
  void Finish(Result<std::vector<Address>> result) {
    addresses = std::move(result);
    is_done = true;
  }

  Result<std::vector<Address>> addresses{std::vector<Address>()};
  std::atomic<bool> is_done{false};
};

Dialer::Dialer(const Target& target, const Resolver& resolver,
               const std::shared_ptr<Poller>& poller, std::chrono::milliseconds timeout)
    : host_(target.host),
      timeout_(timeout),
      first_address_(target.first_address),
      untried_(target.addresses.begin(), target.addresses.end()) {
  if (!untried_.empty()) {
    return;
  }
  lookup_ = std::make_shared<Lookup>();
  const Result<void> started =
      lookup_thread_.Start("firn-resolve", [lookup = lookup_, target, resolver, poller] {
        lookup->Finish(resolver(target));
        poller->Wake();
      });
  if (!started) {
    lookup_->Finish(started.error());
  }
}

Result<void> Dialer::FinishLookup() {
  lookup_thread_.Join();
  const std::shared_ptr<Lookup> lookup = std::exchange(lookup_, nullptr);
  if (!lookup->addresses) {
    return Error{ErrorCode::kIo,
                 "DNS resolution failed for " + host_ + ": " + lookup->addresses.error().context};
  }
  untried_.assign(lookup->addresses->begin(), lookup->addresses->end());
  has_several_addresses_ = untried_.size() > 1;
  if (has_several_addresses_) {
    const auto first = static_cast<std::ptrdiff_t>(first_address_ % untried_.size());
    std::rotate(untried_.begin(), untried_.begin() + first, untried_.end());
  }
  return {};
}

void Dialer::ConnectNext(Instant now) {
  const Address address = untried_.front();
  untried_.pop_front();
  const int family = address.storage.ss_family;
  posix::Descriptor socket(posix::OpenInTable([family] { return OpenSocket(family); }));
  const auto* name = reinterpret_cast<const sockaddr*>(&address.storage);
  if (!socket.valid() || (::connect(socket.get(), name, address.size) != 0 &&
                          errno != EINPROGRESS && errno != EINTR)) {
    connect_error_ = errno;
    return;
  }
  if (family != AF_UNIX) {
    TuneTcp(socket.get());
  }
  candidates_.push_back({address, std::move(socket), now});
}

posix::Descriptor Dialer::TakeConnected(Instant now) {
  posix::Descriptor connected;
  for (auto each = candidates_.begin(); each != candidates_.end() && !connected.valid();) {
    const int status = ConnectStatus(each->socket.get());
    if (status == EINPROGRESS && now < each->started_at + timeout_) {
      ++each;
      continue;
    }
    if (status == 0) {
      connected = std::move(each->socket);
    }
    connect_error_ = status == EINPROGRESS ? ETIMEDOUT : status;
    each = candidates_.erase(each);
  }
  return connected;
}

Result<posix::Descriptor> Dialer::Advance(Instant now) {
  if (is_resolving()) {
    if (!lookup_->is_done) {
      return posix::Descriptor();
    }
    FIRN_TRY(FinishLookup());
  }
  if (posix::Descriptor connected = TakeConnected(now); connected.valid()) {
    for (const Candidate& slower : std::exchange(candidates_, {})) {
      untried_.push_back(slower.address);
    }
    return connected;
  }
  while (!untried_.empty() &&
         (candidates_.empty() || now >= candidates_.back().started_at + kNextAddressDelay)) {
    ConnectNext(now);
  }
  if (candidates_.empty()) {
    return Error{ErrorCode::kIo,
                 "failed to connect to all addresses; last error: " +
                     (handshake_error_.empty() ? std::generic_category().message(connect_error_)
                                               : handshake_error_)};
  }
  return posix::Descriptor();
}

void Dialer::Reject(const std::string& why) { handshake_error_ = why; }

void Dialer::Watch(Poller& poller) const {
  for (const Candidate& candidate : candidates_) {
    poller.Watch(candidate.socket.get(), POLLOUT);
    poller.WakeAt(candidate.started_at + timeout_);
  }
  if (!candidates_.empty() && !untried_.empty()) {
    poller.WakeAt(candidates_.back().started_at + kNextAddressDelay);
  }
}

}  // namespace firn::client::http2
