// SPDX-License-Identifier: Apache-2.0
#include "base/event_count.h"

#include "base/platform.h"

#if FIRN_LINUX_CALLS
#include <sys/syscall.h>
#include <unistd.h>

#include <climits>
#include <ctime>
#endif

namespace firn {

void EventCount::Wait(std::uint32_t seen, std::optional<std::chrono::nanoseconds> timeout) {
  sleepers_.fetch_add(1);
  for (bool has_timed_out = false; !has_timed_out && Read() == seen;) {
    Sleep(seen, timeout);
    has_timed_out = timeout.has_value();
  }
  sleepers_.fetch_sub(1);
}

#if FIRN_LINUX_CALLS

namespace {

// FUTEX_WAIT_PRIVATE and FUTEX_WAKE_PRIVATE. musl has no header for them.
constexpr int kFutexWait = 128;
constexpr int kFutexWake = 129;

}  // namespace

void EventCount::Sleep(std::uint32_t seen, std::optional<std::chrono::nanoseconds> timeout) {
  const std::chrono::nanoseconds time = timeout.value_or(std::chrono::nanoseconds(0));
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time);
  const timespec span{.tv_sec = seconds.count(), .tv_nsec = (time - seconds).count()};
  ::syscall(SYS_futex, &count_, kFutexWait, seen, timeout ? &span : nullptr);
}

void EventCount::WakeSleepers() { ::syscall(SYS_futex, &count_, kFutexWake, INT_MAX); }

#else

void EventCount::Sleep(std::uint32_t seen, std::optional<std::chrono::nanoseconds> timeout) {
  const MutexLock lock(mutex_);
  if (Read() == seen) {
    timeout ? changed_.WaitFor(mutex_, *timeout) : changed_.Wait(mutex_);
  }
}

void EventCount::WakeSleepers() {
  const MutexLock lock(mutex_);
  changed_.NotifyAll();
}

#endif

}  // namespace firn
