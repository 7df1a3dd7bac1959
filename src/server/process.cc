// SPDX-License-Identifier: Apache-2.0
#include "server/process.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <string>

#include "base/check.h"
#include "env/posix_descriptor.h"

namespace firn::server {

// --- Stop signals.

namespace {

constexpr int kStoppedAtOnce = 1;  // Exit code after a second signal.

// The only state a handler may touch. Lock-free atomics are async-signal-safe.
std::atomic<int> pipe_end{-1};
std::atomic<int> signals_seen{0};
std::atomic<bool> is_raised{false};
std::atomic<bool> hangup_reloads{false};
static_assert(std::atomic<int>::is_always_lock_free);

void OnSignal(int signal) {
  const bool is_reload = signal == SIGHUP && hangup_reloads.load();
  if (!is_reload && signals_seen.fetch_add(1) > 0) {
    ::_exit(kStoppedAtOnce);
  }
  const int saved = errno;
  const auto byte = static_cast<char>(signal);
  static_cast<void>(::write(pipe_end.load(), &byte, 1));
  errno = saved;
}

bool IsIgnored(int signal) {
  struct sigaction present{};
  return ::sigaction(signal, nullptr, &present) == 0 && present.sa_handler == SIG_IGN;
}

}  // namespace

Result<StopSignals> StopSignals::Install(Hangup hangup) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) {
    return posix::SystemError("create a pipe for", "signals", errno);
  }
  StopSignals signals{posix::Descriptor(ends[0]), posix::Descriptor(ends[1])};
  pipe_end.store(ends[1]);
  signals_seen.store(0);
  is_raised.store(false);
  hangup_reloads.store(hangup == Hangup::kReloads);
  struct sigaction action{};
  action.sa_handler = OnSignal;
  action.sa_flags = SA_RESTART;
  sigemptyset(&action.sa_mask);
  for (const int signal : {SIGTERM, SIGINT, SIGHUP}) {
    if (!IsIgnored(signal) && ::sigaction(signal, &action, nullptr) != 0) {
      return posix::SystemError("handle", "signals", errno);
    }
  }
  struct sigaction ignored{};
  ignored.sa_handler = SIG_IGN;
  ::sigaction(SIGPIPE, &ignored, nullptr);
  return signals;
}

StopSignals::Reason StopSignals::Await() {
  char byte = 0;
  static_cast<void>(posix::RetryOnEintr([&] { return ::read(read_.get(), &byte, 1); }));
  return {.signal = byte};
}

bool StopSignals::HasReason() const { return signals_seen.load() > 0 || is_raised.load(); }

void StopSignals::Raise() const {
  is_raised.store(true);
  const char byte = 0;
  static_cast<void>(posix::RetryOnEintr([&] { return ::write(write_.get(), &byte, 1); }));
}

// --- Process limits.

std::size_t ProcessorCount() {
  cpu_set_t allowed;
  CPU_ZERO(&allowed);
  if (::sched_getaffinity(0, sizeof allowed, &allowed) != 0) {
    return 1;
  }
  return static_cast<std::size_t>(std::max(1, CPU_COUNT(&allowed)));
}

std::size_t DescriptorLimit() {
  rlimit limit{};
  FIRN_CHECK(::getrlimit(RLIMIT_NOFILE, &limit) == 0);
  return static_cast<std::size_t>(limit.rlim_cur);
}

std::size_t RaiseDescriptorLimit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) {
    return 0;
  }
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
  if (::setrlimit(RLIMIT_NOFILE, &limit) != 0) {
    return static_cast<std::size_t>(before);
  }
  return static_cast<std::size_t>(limit.rlim_cur);
}

// --- systemd notifications.

namespace {

// The manager's queue can be full while the machine boots.
constexpr timeval kSendTimeout{.tv_sec = 30, .tv_usec = 0};

}  // namespace

Result<void> NotifyServiceManager(std::string_view state) {
  const char* variable = std::getenv("NOTIFY_SOCKET");
  if (variable == nullptr || *variable == '\0') {
    return {};
  }
  const std::string path(variable);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) {
    return Error{ErrorCode::kInvalidArgument,
                 "NOTIFY_SOCKET " + path + ": socket path is too long"};
  }
  std::memcpy(address.sun_path, path.data(), path.size());
  if (path.front() == '@') {
    address.sun_path[0] = '\0';  // Abstract socket namespace.
  }
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
  const posix::Descriptor socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ::setsockopt(socket.get(), SOL_SOCKET, SO_SNDTIMEO, &kSendTimeout, sizeof kSendTimeout);
  const auto send = [&] {
    return ::sendto(socket.get(), state.data(), state.size(), MSG_NOSIGNAL,
                    reinterpret_cast<const sockaddr*>(&address), length);
  };
  if (!socket.valid() || posix::RetryOnEintr(send) < 0) {
    return posix::SystemError("notify", path, errno);
  }
  return {};
}

}  // namespace firn::server
