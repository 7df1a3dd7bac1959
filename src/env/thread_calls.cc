// SPDX-License-Identifier: Apache-2.0
#include "env/thread_calls.h"

#include <pthread.h>
#include <sched.h>

#include <cstdint>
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

namespace {

constexpr std::chrono::nanoseconds kShortSlice = std::chrono::microseconds(100);

thread_local std::chrono::nanoseconds next_offer = std::chrono::nanoseconds::max();

// See sched_setattr(2). The C library declares it only from glibc 2.41 on.
struct SchedulingAttributes {
  std::uint32_t size = sizeof(SchedulingAttributes);
  std::uint32_t policy = SCHED_OTHER;
  std::uint64_t flags = 0;
  std::int32_t nice = 0;
  std::uint32_t priority = 0;
  std::uint64_t runtime = kShortSlice.count();
  std::uint64_t deadline = 0;
  std::uint64_t period = 0;
};

}  // namespace

// Kernels before 6.12 keep their usual slice. musl has no sched_getscheduler.
void UseShortSlices() {
  const int nice = ::getpriority(PRIO_PROCESS, 0);
  // SCHED_FLAG_RESET_ON_FORK gives new threads the usual slice, but would undo a raised priority.
  const SchedulingAttributes attributes{.flags = nice >= 0 ? 1U : 0U, .nice = nice};
  if (::syscall(SYS_sched_getscheduler, 0) == SCHED_OTHER) {
    ::syscall(SYS_sched_setattr, 0, &attributes, 0);
  }
  next_offer = {};
}

// Reading the thread's CPU time makes the scheduler notice a slice that has ended. sched_yield
// would also forfeit the next one, and so cut the thread's share of a busy CPU.
void OfferCpu() {
  if (next_offer != std::chrono::nanoseconds::max() && TimeSinceBoot() >= next_offer) {
    ReadClock(CLOCK_THREAD_CPUTIME_ID);
    next_offer = TimeSinceBoot() + 2 * kShortSlice;
  }
}

#else

void UseShortSlices() {}
void OfferCpu() {}

#endif

#if FIRN_LINUX_CALLS
std::chrono::nanoseconds CoarseUnixTime() { return ReadClock(CLOCK_REALTIME_COARSE); }
#else
std::chrono::nanoseconds CoarseUnixTime() { return ReadClock(CLOCK_REALTIME); }
#endif

}  // namespace firn::posix
