// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/command_output.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <vector>

#include "base/check.h"
#include "base/clock.h"
#include "env/file_calls.h"
#include "env/posix_descriptor.h"

namespace firn::s3 {
namespace {

// The shell leads a process group, so that a kill also reaches its children.
Result<pid_t> SpawnShell(std::string command, const Environment& environment, int output) {
  std::vector<std::string> entries;
  std::vector<char*> variables;
  entries.reserve(environment.size());
  variables.reserve(environment.size() + 1);
  for (const auto& [name, value] : environment) {
    variables.push_back(entries.emplace_back(name).append("=").append(value).data());
  }
  variables.push_back(nullptr);
  std::string shell = "/bin/sh";
  std::string flag = "-c";
  const std::array<char*, 4> arguments = {shell.data(), flag.data(), command.data(), nullptr};

  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  ::posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  ::posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  ::posix_spawnattr_setsigmask(&attributes, &signals);
  sigfillset(&signals);
  ::posix_spawnattr_setsigdefault(&attributes, &signals);
  ::posix_spawnattr_setflags(
      &attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  pid_t child = 0;
  const int failure = ::posix_spawn(&child, shell.c_str(), &actions, &attributes, arguments.data(),
                                    variables.data());
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  if (failure != 0) {
    return Error{ErrorCode::kIo, posix::SystemError("start", shell, failure).context};
  }
  return child;
}

}  // namespace

Result<std::string> CommandOutput(const std::string& command, const Environment& environment,
                                  std::chrono::milliseconds timeout) {
  constexpr std::size_t kOutputBytesMax = 64 << 10;
  constexpr int kPollMilliseconds = 10;
  std::array<int, 2> ends{};
  if (posix::OpenPipe(ends) != 0) {
    return posix::SystemError("create", "a pipe", errno);
  }
  const posix::Descriptor reader(ends[0]);
  // Stays open: the output ends when the command exits, even if it leaves an agent running.
  const posix::Descriptor writer(ends[1]);
  FIRN_TRY_ASSIGN(const pid_t child, SpawnShell(command, environment, writer.get()));

  const std::chrono::nanoseconds deadline = MonotonicClock().Now() + timeout;
  std::string output;
  std::array<char, 4096> buffer{};
  int status = 0;  // Stays 0 if the program ignores SIGCHLD.
  bool has_exited = false;
  while (output.size() <= kOutputBytesMax && (has_exited || MonotonicClock().Now() < deadline)) {
    has_exited = has_exited || ::waitpid(child, &status, WNOHANG) != 0;
    pollfd readable{reader.get(), POLLIN, 0};
    const int ready = ::poll(&readable, 1, has_exited ? 0 : kPollMilliseconds);
    const ssize_t count = ready > 0 ? ::read(reader.get(), buffer.data(), buffer.size()) : 0;
    output.append(buffer.data(), count > 0 ? static_cast<std::size_t>(count) : 0);
    if (has_exited && ready == 0) {
      if (status == 0) {
        return output;
      }
      return Error{ErrorCode::kIo, WIFEXITED(status)
                                       ? "exited with status " + std::to_string(WEXITSTATUS(status))
                                       : "ended by signal " + std::to_string(WTERMSIG(status))};
    }
  }
  if (!has_exited) {
    ::kill(-child, SIGKILL);
    posix::RetryOnEintr([&] { return ::waitpid(child, &status, 0); });
  }
  return Error{ErrorCode::kIo, output.size() > kOutputBytesMax
                                   ? "printed more than 64 KiB"
                                   : "timed out after " + std::to_string(timeout.count()) + " ms"};
}

}  // namespace firn::s3
