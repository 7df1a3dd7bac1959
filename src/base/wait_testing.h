// SPDX-License-Identifier: Apache-2.0
//
// How a test waits for another thread. Tests in virtual time step their scheduler instead.
#pragma once

#include <chrono>
#include <functional>

#include "base/check.h"
#include "base/clock.h"
#include "base/mutex.h"

namespace firn {

// Polls. Aborts after five minutes and names the caller, which also works in threads and child
// processes.
inline void WaitUntil(const std::function<bool()>& holds, const char* file = __builtin_FILE(),
                      int line = __builtin_LINE()) {
  const MonotonicClock clock;
  const std::chrono::nanoseconds deadline = clock.Now() + std::chrono::minutes(5);
  Mutex mutex;
  ConditionVariable never_notified;
  while (!holds()) {
    FIRN_CHECK(clock.Now() < deadline, "timed out in", file, line);
    MutexLock lock(mutex);
    never_notified.WaitFor(mutex, std::chrono::milliseconds(1));  // Leaves the CPU to the others.
  }
}

}  // namespace firn
