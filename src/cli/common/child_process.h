// SPDX-License-Identifier: Apache-2.0
//
// Owns a child process. It is killed when this object is destroyed, or by the kernel when the
// thread that started it exits. Not thread-safe.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "firn/result.h"

namespace firn::cli {

class ChildProcess {
 public:
  ChildProcess() = default;
  // arguments[0] is the program's path. Output is appended to `log`. If exec fails, the child exits
  // with code 127. Returns kIo if fork fails. The child has its own process group, so that Ctrl-C
  // reaches only the parent.
  static Result<ChildProcess> Start(std::vector<std::string> arguments, const std::string& log);
  // Runs `body` in a copy of this process, which must have only one thread. The child shares the
  // standard streams, and exits when `body` returns or throws.
  static Result<ChildProcess> Fork(const std::function<void()>& body);
  ChildProcess(ChildProcess&& other) noexcept : id_(std::exchange(other.id_, -1)) {}
  ChildProcess& operator=(ChildProcess&& other) noexcept {
    std::swap(id_, other.id_);
    return *this;
  }
  ~ChildProcess() { Kill(); }

  // Returns -1 if there is no process.
  pid_t id() const { return id_; }
  // Reaps the child if it has exited. Returns true if there is no process.
  bool HasEnded();
  // Does nothing if there is no process.
  void Signal(int signal);
  // Sends SIGKILL and waits for the child to exit.
  void Kill();
  // Waits for the child to exit, and says how it did, for example "exited with code 1".
  std::string AwaitExit();

 private:
  explicit ChildProcess(pid_t id) : id_(id) {}

  pid_t id_ = -1;
};

// Sends SIGTERM to all processes, including stopped ones, and kills those left after `grace`.
void EndAll(const std::vector<ChildProcess*>& processes, std::chrono::milliseconds grace);

// Returns null-terminated pointers into `arguments`, for execv.
std::vector<char*> MakeArgv(std::vector<std::string>& arguments);

// Returns the path of the running executable, or kIo.
Result<std::string> OwnProgram();

}  // namespace firn::cli
