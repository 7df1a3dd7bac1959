// SPDX-License-Identifier: Apache-2.0
#include "env/socket_set.h"

#include "base/platform.h"

#if FIRN_LINUX_CALLS
#include <poll.h>
#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <span>

#include "env/descriptor_table.h"
#endif

namespace firn::posix {

#if FIRN_LINUX_CALLS

std::shared_ptr<SocketSet> SocketSet::Around(int pipe) {
  Descriptor set(OpenInTable([] { return ::epoll_create1(EPOLL_CLOEXEC); }));
  epoll_event event{.events = EPOLLIN, .data = {.fd = pipe}};
  if (!set.valid() || ::epoll_ctl(set.get(), EPOLL_CTL_ADD, pipe, &event) != 0) {
    return nullptr;
  }
  return std::make_shared<SocketSet>(std::move(set));
}

// A watch ends with its first event. So a socket that its owner has stopped reading cannot keep the
// descriptor readable.
bool SocketSet::Watch(int socket, short events, const std::weak_ptr<Owner>& owner) {
  static_assert(POLLIN == EPOLLIN && POLLOUT == EPOLLOUT);
  {
    const MutexLock lock(mutex_);
    owners_[socket] = owner;
  }
  epoll_event event{.events = static_cast<std::uint32_t>(events) | EPOLLONESHOT,
                    .data = {.fd = socket}};
  return ::epoll_ctl(set_.get(), EPOLL_CTL_MOD, socket, &event) == 0 ||
         (errno == ENOENT && ::epoll_ctl(set_.get(), EPOLL_CTL_ADD, socket, &event) == 0);
}

void SocketSet::ServeReady() {
  {
    const MutexLock lock(mutex_);
    if (owners_.empty()) {
      return;
    }
  }
  std::array<epoll_event, 64> events;  // Any others are left to the next turn.
  const int count = ::epoll_wait(set_.get(), events.data(), events.size(), 0);
  for (const epoll_event& event :
       std::span(events).first(static_cast<std::size_t>(std::max(count, 0)))) {
    std::shared_ptr<Owner> owner;
    {
      const MutexLock lock(mutex_);
      const auto found = owners_.find(event.data.fd);
      owner = found != owners_.end() ? found->second.lock() : nullptr;
    }
    if (owner != nullptr) {
      owner->OnSocketReady(shared_from_this());
    }
  }
}

#else

std::shared_ptr<SocketSet> SocketSet::Around(int /*pipe*/) { return nullptr; }
bool SocketSet::Watch(int /*socket*/, short /*events*/, const std::weak_ptr<Owner>& /*owner*/) {
  return false;
}
void SocketSet::ServeReady() {}

#endif

}  // namespace firn::posix
