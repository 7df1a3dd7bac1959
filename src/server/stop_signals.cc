// SPDX-License-Identifier: Apache-2.0
#include "server/stop_signals.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>

#include "env/posix_descriptor.h"

namespace firn::server {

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

}  // namespace firn::server
