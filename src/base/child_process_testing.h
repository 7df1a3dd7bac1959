// SPDX-License-Identifier: Apache-2.0
//
// Runs part of a test in a forked child, to test process-wide behavior: descriptors, the working
// directory, exit. The child cannot use GoogleTest assertions, so it reports failures through
// stderr and its exit code. A signal kills it if it hangs.
#pragma once

#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <functional>
#include <string>
#include <utility>

#include "base/check.h"

namespace firn {

inline constexpr int kRight = 0;
inline constexpr int kWrong = 1;

// An assertion for child processes: prints `what` if `is_right` is false.
inline bool Expect(bool is_right, const std::string& what) {
  if (!is_right) {
    std::fprintf(stderr, "in process %d: %s\n", static_cast<int>(::getpid()), what.c_str());
  }
  return is_right;
}

template <typename T>
bool ExpectValue(const T& result, const std::string& what) {
  return Expect(result.has_value(), what + (result ? "" : ": " + result.error().Describe()));
}

class ForkedChild {
 public:
  // The child exits with the code that `run` returns, without running destructors.
  explicit ForkedChild(const std::function<int()>& run) {
    constexpr unsigned kPatienceSeconds = 100;
    std::fflush(nullptr);
    pid_ = ::fork();
    FIRN_CHECK(pid_ >= 0);
    if (pid_ == 0) {
      ::alarm(kPatienceSeconds);
      ::_exit(run());
    }
  }
  ~ForkedChild() {
    if (pid_ > 0) {
      ::kill(pid_, SIGKILL);
      static_cast<void>(Wait());
    }
  }
  ForkedChild(const ForkedChild&) = delete;
  ForkedChild& operator=(const ForkedChild&) = delete;

  // Returns the exit code, or the negated signal number.
  int Wait() {
    int status = 0;
    FIRN_CHECK(::waitpid(std::exchange(pid_, 0), &status, 0) > 0);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
  }

 private:
  pid_t pid_ = 0;
};

inline int RunInChild(const std::function<int()>& run) { return ForkedChild(run).Wait(); }

// Lets one process wait for another. Either end may be inherited.
class Signal {
 public:
  Signal() { FIRN_CHECK(::pipe(ends_) == 0); }
  ~Signal() {
    ::close(ends_[0]);
    ::close(ends_[1]);
  }
  Signal(const Signal&) = delete;
  Signal& operator=(const Signal&) = delete;

  void Send() const { FIRN_CHECK(::write(ends_[1], "!", 1) == 1); }
  void Await() const {
    char byte = 0;
    FIRN_CHECK(::read(ends_[0], &byte, 1) == 1);
  }

 private:
  int ends_[2] = {-1, -1};
};

}  // namespace firn
