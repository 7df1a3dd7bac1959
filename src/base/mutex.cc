// SPDX-License-Identifier: Apache-2.0
#include "base/mutex.h"

#include <algorithm>
#include <ctime>

namespace firn {
namespace {

timespec AsTimespec(std::chrono::nanoseconds time) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time);
  return {.tv_sec = seconds.count(), .tv_nsec = (time - seconds).count()};
}

}  // namespace

ConditionVariable::ConditionVariable() {
  pthread_condattr_t attributes;
  ::pthread_condattr_init(&attributes);
#if !defined(__APPLE__)
  ::pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
#endif
  ::pthread_cond_init(&condition_, &attributes);
  ::pthread_condattr_destroy(&attributes);
}

void ConditionVariable::WaitFor(Mutex& mutex, std::chrono::nanoseconds timeout) {
  constexpr std::chrono::nanoseconds kTimeoutMax = std::chrono::years(100);  // Against overflow.
  timeout = std::clamp(timeout, {}, kTimeoutMax);
#if defined(__APPLE__)
  const timespec span = AsTimespec(timeout);
  ::pthread_cond_timedwait_relative_np(&condition_, mutex.mutex_.native_handle(), &span);
#else
  timespec end{};
  ::clock_gettime(CLOCK_MONOTONIC, &end);
  end = AsTimespec(std::chrono::seconds(end.tv_sec) + std::chrono::nanoseconds(end.tv_nsec) +
                   timeout);
  ::pthread_cond_timedwait(&condition_, mutex.mutex_.native_handle(), &end);
#endif
}

}  // namespace firn
