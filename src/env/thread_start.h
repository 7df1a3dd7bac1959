// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <pthread.h>
#include <signal.h>

#include <system_error>
#include <thread>
#include <utility>

#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn {

inline constexpr int kLowPriority = 10;  // As nice(1) has it.

// Blocks signals in threads started while it lives: they belong to the embedder's own threads.
// Those that report a fault of the thread itself stay open, or the kernel would end the process
// without asking the embedder's crash handler.
class SignalsBlocked {
 public:
  SignalsBlocked() {
    sigset_t blocked;
    sigfillset(&blocked);
    for (int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT}) {
      sigdelset(&blocked, fault);
    }
    pthread_sigmask(SIG_SETMASK, &blocked, &before_);
  }
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;

 private:
  sigset_t before_;
};

// Makes `thread` run `work`, unless it runs already. kIo when the system refuses.
template <typename Work>
Result<void> StartThread(std::thread& thread, Work work) {
  if (thread.joinable()) {
    return {};
  }
  const SignalsBlocked blocked;
  try {
    thread = std::thread(std::move(work));
  } catch (const std::system_error& refused) {
    Error error = posix::SystemError("start", "a thread", refused.code().value());
    error.context += ": end others, or raise the limit (ulimit -u, pids.max of the control group)";
    return error;
  }
  return {};
}

}  // namespace firn
