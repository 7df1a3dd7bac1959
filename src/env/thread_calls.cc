// SPDX-License-Identifier: Apache-2.0
#include "env/thread_calls.h"

#include <pthread.h>

#include <ctime>

#include "base/platform.h"

#if defined(__APPLE__)
#include <pthread/qos.h>
#else
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>
#endif

namespace firn::posix {
namespace {

std::chrono::nanoseconds ReadClock(clockid_t clock) {
  timespec now{};
  ::clock_gettime(clock, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

}  // namespace

#if defined(__APPLE__)

void NameThisThread(const char* name) { ::pthread_setname_np(name); }

// setpriority(2) would slow down the whole process.
void LowerPriorityOfThisThread() { ::pthread_set_qos_class_self_np(QOS_CLASS_UTILITY, 0); }

std::chrono::nanoseconds TimeSinceBoot() { return ReadClock(CLOCK_MONOTONIC_RAW); }

#else

void NameThisThread(const char* name) { ::pthread_setname_np(::pthread_self(), name); }

void LowerPriorityOfThisThread() {
  constexpr int kLowPriority = 10;  // The default of nice(1).
  const auto thread = static_cast<id_t>(::syscall(SYS_gettid));
  if (::getpriority(PRIO_PROCESS, thread) < kLowPriority) {  // Root could also raise it.
    ::setpriority(PRIO_PROCESS, thread, kLowPriority);
  }
}

std::chrono::nanoseconds TimeSinceBoot() { return ReadClock(CLOCK_BOOTTIME); }

#endif

#if FIRN_LINUX_CALLS
std::chrono::nanoseconds CoarseUnixTime() { return ReadClock(CLOCK_REALTIME_COARSE); }
#else
std::chrono::nanoseconds CoarseUnixTime() { return ReadClock(CLOCK_REALTIME); }
#endif

}  // namespace firn::posix
