// SPDX-License-Identifier: Apache-2.0
//
// Mutex and condition variable wrappers, annotated for clang's thread-safety analysis. Never
// perform I/O or run a callback while holding a Mutex.
#pragma once

#include <pthread.h>

#include <chrono>
#include <mutex>

// These expand to nothing on compilers other than clang.

#if defined(__clang__)
#define FIRN_THREAD_ATTRIBUTE(x) __attribute__((x))
#else
#define FIRN_THREAD_ATTRIBUTE(x)
#endif

#define FIRN_CAPABILITY(name) FIRN_THREAD_ATTRIBUTE(capability(name))
#define FIRN_SCOPED_CAPABILITY FIRN_THREAD_ATTRIBUTE(scoped_lockable)
#define FIRN_GUARDED_BY(mutex) FIRN_THREAD_ATTRIBUTE(guarded_by(mutex))
#define FIRN_PT_GUARDED_BY(mutex) FIRN_THREAD_ATTRIBUTE(pt_guarded_by(mutex))
#define FIRN_REQUIRES(...) FIRN_THREAD_ATTRIBUTE(requires_capability(__VA_ARGS__))
#define FIRN_EXCLUDES(...) FIRN_THREAD_ATTRIBUTE(locks_excluded(__VA_ARGS__))
#define FIRN_ACQUIRE(...) FIRN_THREAD_ATTRIBUTE(acquire_capability(__VA_ARGS__))
#define FIRN_RELEASE(...) FIRN_THREAD_ATTRIBUTE(release_capability(__VA_ARGS__))
#define FIRN_ASSERT_CAPABILITY(x) FIRN_THREAD_ATTRIBUTE(assert_capability(x))
#define FIRN_RETURN_CAPABILITY(x) FIRN_THREAD_ATTRIBUTE(lock_returned(x))
#define FIRN_NO_THREAD_SAFETY_ANALYSIS FIRN_THREAD_ATTRIBUTE(no_thread_safety_analysis)

namespace firn {

class FIRN_CAPABILITY("mutex") Mutex {
 public:
  Mutex() = default;
  Mutex(const Mutex&) = delete;
  Mutex& operator=(const Mutex&) = delete;

  void Lock() FIRN_ACQUIRE() { mutex_.lock(); }
  void Unlock() FIRN_RELEASE() { mutex_.unlock(); }

 private:
  friend class ConditionVariable;
  std::mutex mutex_;
};

class FIRN_SCOPED_CAPABILITY MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) FIRN_ACQUIRE(mutex) : mutex_(mutex) { mutex_.Lock(); }
  ~MutexLock() FIRN_RELEASE() { mutex_.Unlock(); }
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;

 private:
  Mutex& mutex_;
};

// Wakeups may be spurious: always wait in a loop that checks the condition.
//
// Timeouts ignore the wall clock. Those of std::condition_variable follow it on macOS, and if the
// C++ library was built for a glibc before 2.30, as a release's is. Setting the clock back would
// then stop every timer.
class ConditionVariable {
 public:
  ConditionVariable();
  ~ConditionVariable() { ::pthread_cond_destroy(&condition_); }
  ConditionVariable(const ConditionVariable&) = delete;
  ConditionVariable& operator=(const ConditionVariable&) = delete;

  void Wait(Mutex& mutex) FIRN_REQUIRES(mutex) {
    ::pthread_cond_wait(&condition_, mutex.mutex_.native_handle());
  }
  void WaitFor(Mutex& mutex, std::chrono::nanoseconds timeout) FIRN_REQUIRES(mutex);

  void NotifyOne() { ::pthread_cond_signal(&condition_); }
  void NotifyAll() { ::pthread_cond_broadcast(&condition_); }

 private:
  pthread_cond_t condition_{};
};

}  // namespace firn
