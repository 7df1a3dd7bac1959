// SPDX-License-Identifier: Apache-2.0
//
// The caller of Start is multithreaded, so only async-signal-safe calls are made between fork and
// exec.
#include "cli/common/child_process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstring>
#include <exception>
#include <system_error>

namespace firn::cli {
namespace {

Error Failed(const std::string& what) {
  return {ErrorCode::kIo, what + ": " + std::generic_category().message(errno)};
}

// Runs in the child.
[[noreturn]] void Exec(char* const* arguments, const char* log) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  ::setpgid(0, 0);
  const int none = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  const int out = ::open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  if (none >= 0 && out >= 0 && ::dup2(none, 0) == 0 && ::dup2(out, 1) == 1 && ::dup2(out, 2) == 2) {
    ::execv(arguments[0], arguments);
  }
  ::_exit(127);
}

}  // namespace

std::vector<char*> MakeArgv(std::vector<std::string>& arguments) {
  std::vector<char*> pointers;
  pointers.reserve(arguments.size() + 1);
  for (std::string& argument : arguments) {
    pointers.push_back(argument.data());
  }
  pointers.push_back(nullptr);
  return pointers;
}

Result<ChildProcess> ChildProcess::Start(std::vector<std::string> arguments,
                                         const std::string& log) {
  const std::vector<char*> pointers = MakeArgv(arguments);
  const pid_t process = ::fork();
  if (process < 0) {
    return Failed("fork");
  }
  if (process == 0) {
    Exec(pointers.data(), log.c_str());
  }
  return ChildProcess(process);
}

Result<ChildProcess> ChildProcess::Fork(const std::function<void()>& body) {
  const pid_t process = ::fork();
  if (process < 0) {
    return Failed("fork");
  }
  if (process > 0) {
    return ChildProcess(process);
  }
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  try {
    body();
  } catch (const std::exception& error) {  // The child must not unwind into the parent's code.
    std::fprintf(stderr, "firn: %s\n", error.what());
    ::_exit(1);
  }
  ::_exit(0);
}

std::string ChildProcess::AwaitExit() {
  int status = 0;
  if (id_ <= 0 || ::waitpid(std::exchange(id_, -1), &status, 0) < 0) {
    return "exited";  // A process that ignores SIGCHLD gets no status.
  }
  return WIFSIGNALED(status) ? "was killed by signal " + std::to_string(WTERMSIG(status)) + " (" +
                                   ::strsignal(WTERMSIG(status)) + ")"
                             : "exited with code " + std::to_string(WEXITSTATUS(status));
}

bool ChildProcess::HasEnded() {
  if (id_ > 0 && ::waitpid(id_, nullptr, WNOHANG) == id_) {
    id_ = -1;
  }
  return id_ < 0;
}

void ChildProcess::Signal(int signal) {
  if (id_ > 0) {
    ::kill(id_, signal);
  }
}

void ChildProcess::Kill() {
  if (id_ > 0) {
    ::kill(id_, SIGKILL);
    ::waitpid(id_, nullptr, 0);
    id_ = -1;
  }
}

void EndAll(const std::vector<ChildProcess*>& processes, std::chrono::milliseconds grace) {
  constexpr int kStepMs = 20;
  for (ChildProcess* process : processes) {
    process->Signal(grace.count() > 0 ? SIGTERM : SIGKILL);
    process->Signal(SIGCONT);
  }
  const auto all_ended = [&processes] {
    return std::ranges::all_of(processes,
                               [](ChildProcess* process) { return process->HasEnded(); });
  };
  for (std::int64_t left = grace.count(); left > 0 && !all_ended(); left -= kStepMs) {
    ::poll(nullptr, 0, kStepMs);
  }
  for (ChildProcess* process : processes) {
    process->Kill();
  }
}

Result<std::string> OwnProgram() {
  char path[PATH_MAX];
  const ssize_t length = ::readlink("/proc/self/exe", path, sizeof path);
  if (length < 0) {
    return Failed("readlink /proc/self/exe");
  }
  return std::string(path, static_cast<std::size_t>(length));
}

}  // namespace firn::cli
