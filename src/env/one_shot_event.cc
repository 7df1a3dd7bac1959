// SPDX-License-Identifier: Apache-2.0
#include "env/one_shot_event.h"

#include "base/platform.h"

#if FIRN_LINUX_CALLS
#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <climits>
#include <ctime>
#endif

namespace firn {

void OneShotEvent::Set() {
  if (state_.exchange(1, std::memory_order_release) != 0) {
    return;
  }
#if FIRN_LINUX_CALLS
  ::syscall(SYS_futex, &state_, FUTEX_WAKE_PRIVATE, INT_MAX);
#else
  const MutexLock lock(mutex_);
  changed_.NotifyAll();
#endif
}

bool OneShotEvent::Wait(std::optional<std::chrono::nanoseconds> timeout) {
#if FIRN_LINUX_CALLS
  if (!is_set()) {
    const std::int64_t nanoseconds = timeout ? timeout->count() : 0;
    const timespec limit{.tv_sec = nanoseconds / std::nano::den,
                         .tv_nsec = nanoseconds % std::nano::den};
    ::syscall(SYS_futex, &state_, FUTEX_WAIT_PRIVATE, 0, timeout ? &limit : nullptr);
  }
#else
  const MutexLock lock(mutex_);
  if (!is_set()) {
    timeout ? changed_.WaitFor(mutex_, *timeout) : changed_.Wait(mutex_);
  }
#endif
  return is_set();
}

}  // namespace firn
