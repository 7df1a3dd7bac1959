// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/command_output.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <vector>

#include "base/check.h"
#include "base/clock.h"
#include "base/text/ascii.h"
#include "env/file_calls.h"
#include "env/posix_descriptor.h"

namespace firn::s3 {
namespace {

constexpr std::size_t kOutputBytesMax = 64 << 10;

// Collects one output stream of a command.
struct OutputPipe {
  static Result<OutputPipe> Open() {
    std::array<int, 2> ends{};
    if (posix::OpenPipe(ends) != 0) {
      return posix::SystemError("create", "a pipe", errno);
    }
    return OutputPipe{posix::Descriptor(ends[0]), posix::Descriptor(ends[1])};
  }

  // Returns false if the pipe has stayed empty for so long.
  bool Read(int milliseconds) {
    pollfd readable{reader.get(), POLLIN, 0};
    const int ready = ::poll(&readable, 1, milliseconds);
    if (ready > 0) {
      std::string buffer(kOutputBytesMax, '\0');
      const ssize_t count = ::read(reader.get(), buffer.data(), buffer.size());
      text.append(buffer.data(), count > 0 ? static_cast<std::size_t>(count) : 0);
    }
    return ready != 0;
  }

  posix::Descriptor reader;
  // This end stays open: the output ends when the command exits, even if it leaves an agent
  // running.
  posix::Descriptor writer;
  std::string text{};
};

// A script may print its keys when it fails, and errors end up in logs. The keys are not known
// here, so this removes all text after the word "secret", and each word that could be a key or a
// token: those are long and have digits, or are longer than any name.
std::string WithoutLikelySecrets(std::string_view line) {
  constexpr std::string_view kLabel = "secret";
  if (const std::size_t label = text::LowerCase(line).find(kLabel); label != line.npos) {
    line = line.substr(0, label + kLabel.size());
  }
  std::string shown;
  while (!line.empty()) {
    std::size_t length = 0;
    while (IsWord(line.substr(length, 1), "+/")) {
      ++length;
    }
    const std::string_view word = line.substr(0, std::max<std::size_t>(length, 1));
    const bool has_digit = word.find_first_of("0123456789") != word.npos;
    shown += word.size() >= (has_digit ? 16U : 40U) ? "[redacted]" : word;
    line.remove_prefix(word.size());
  }
  return Redacted(shown, {});
}

// Returns an error with `cause` and the last line of the command's error output.
Error CommandFailure(const std::string& cause, std::string_view errors) {
  errors = text::Trim(errors);
  const std::string reason = WithoutLikelySecrets(errors.substr(errors.rfind('\n') + 1));
  return {ErrorCode::kIo, reason.empty() ? cause : cause + ": " + reason};
}

std::string DescribeExit(int status) {
  return WIFEXITED(status) ? "exited with status " + std::to_string(WEXITSTATUS(status))
                           : "ended by signal " + std::to_string(WTERMSIG(status));
}

// The shell leads a process group, so that a kill also reaches its children.
Result<pid_t> SpawnShell(std::string command, const Environment& environment, int output,
                         int errors) {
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
  ::posix_spawn_file_actions_adddup2(&actions, errors, STDERR_FILENO);
  ::posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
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
  constexpr int kPollMilliseconds = 10;
  FIRN_TRY_ASSIGN(OutputPipe output, OutputPipe::Open());
  FIRN_TRY_ASSIGN(OutputPipe errors, OutputPipe::Open());
  FIRN_TRY_ASSIGN(const pid_t child,
                  SpawnShell(command, environment, output.writer.get(), errors.writer.get()));

  const std::chrono::nanoseconds deadline = MonotonicClock().Now() + timeout;
  int status = 0;  // Stays 0 if the program ignores SIGCHLD.
  bool has_exited = false;
  while (output.text.size() <= kOutputBytesMax &&
         (has_exited || MonotonicClock().Now() < deadline)) {
    has_exited = has_exited || ::waitpid(child, &status, WNOHANG) != 0;
    if (errors.Read(0) && errors.text.size() > kOutputBytesMax) {
      errors.text.erase(0, errors.text.size() - kOutputBytesMax);
    }
    if (!output.Read(has_exited ? 0 : kPollMilliseconds) && has_exited) {
      if (status == 0) {
        return output.text;
      }
      return CommandFailure(DescribeExit(status), errors.text);
    }
  }
  if (!has_exited) {
    ::kill(-child, SIGKILL);
    posix::RetryOnEintr([&] { return ::waitpid(child, &status, 0); });
  }
  return CommandFailure(output.text.size() > kOutputBytesMax
                            ? "printed more than 64 KiB"
                            : "timed out after " + std::to_string(timeout.count()) + " ms",
                        errors.text);
}

}  // namespace firn::s3
