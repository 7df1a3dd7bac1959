// SPDX-License-Identifier: Apache-2.0
#include "db/async/wakeups.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <utility>

#include "env/descriptor_table.h"
#include "env/file_calls.h"

namespace firn::async {

Result<void> Wakeups::Open(std::function<void()> signal) {
  uses_pipe_ = signal == nullptr;
  signal_ = std::move(signal);
  std::array<int, 2> ends{};
  if (posix::OpenPipe(ends) == 0) {
    read_end_ = posix::Descriptor(posix::OpenInTable([&] { return ends[0]; }));
    write_end_ = posix::Descriptor(posix::OpenInTable([&] { return ends[1]; }));
  }
  if (!read_end_.valid() || !write_end_.valid() ||
      ::fcntl(read_end_.get(), F_SETFL, O_NONBLOCK) != 0) {
    return posix::SystemError("open", "a pipe for asynchronous calls", errno);
  }
  if (uses_pipe_) {
    sockets_ = posix::SocketSet::Around(read_end_.get());
  }
  return {};
}

// A byte that arrives after the turn which it was meant for causes one empty turn.
std::function<void()> Wakeups::Add(std::uint64_t call) {
  const MutexLock lock(mutex_);
  woken_.push_back(call);
  if (std::exchange(needs_no_signal_, true)) {
    return nullptr;
  }
  return [this] { Send(); };
}

void Wakeups::Signal() {
  {
    const MutexLock lock(mutex_);
    if (std::exchange(needs_no_signal_, true)) {
      return;
    }
  }
  Send();
}

void Wakeups::TakeAll(std::deque<std::uint64_t>& ready) {
  {
    const MutexLock lock(mutex_);
    needs_no_signal_ = true;
  }
  if (sockets_ != nullptr) {
    sockets_->ServeReady();
  }
  const MutexLock lock(mutex_);
  ready.insert(ready.end(), woken_.begin(), woken_.end());
  woken_.clear();
}

// Each turn empties the pipe, so it never fills.
void Wakeups::Rearm(bool has_own_work) {
  if (uses_pipe_) {
    std::array<char, 64> bytes{};
    posix::RetryOnEintr([&] { return ::read(read_end_.get(), bytes.data(), bytes.size()); });
  }
  {
    const MutexLock lock(mutex_);
    needs_no_signal_ = has_own_work || !woken_.empty();
    if (!needs_no_signal_) {
      return;
    }
  }
  Send();
}

void Wakeups::Await() const {
  pollfd watched{.fd = descriptor(), .events = POLLIN, .revents = 0};
  ::poll(&watched, 1, -1);
}

void Wakeups::Send() const {
  if (!uses_pipe_) {
    return signal_();
  }
  posix::RetryOnEintr([this] { return ::write(write_end_.get(), "", 1); });
}

}  // namespace firn::async
