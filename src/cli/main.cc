// SPDX-License-Identifier: Apache-2.0
//
// The entry point of `firn`.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <exception>
#include <optional>
#include <string>
#include <vector>

#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/notation.h"
#include "env/posix_descriptor.h"

namespace firn::cli {
namespace {

constexpr const char* kCommit =
#include "commit.inc"
    ;

// A daemon may start with its standard streams closed. The first sockets and files would then reuse
// those descriptors and receive our output.
void OpenMissingStreams() {
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(stream, F_GETFD) < 0) {
      static_cast<void>(::open("/dev/null", O_RDWR));  // Takes the lowest free descriptor.
    }
  }
}

// A pipe that another program has made non-blocking fails reads and writes instead of waiting.
// Reopening it changes the mode for this process only.
void WaitOnPipes() {
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO}) {
    const int flags = ::fcntl(stream, F_GETFL);
    struct stat status{};
    if ((flags & O_NONBLOCK) == 0 || ::fstat(stream, &status) != 0 || !S_ISFIFO(status.st_mode)) {
      continue;
    }
    const std::string path = "/proc/self/fd/" + std::to_string(stream);
    const posix::Descriptor own(::open(path.c_str(), (flags & O_ACCMODE) | O_NONBLOCK));
    if (own.valid() && ::fcntl(own.get(), F_SETFL, 0) == 0) {
      ::dup2(own.get(), stream);
    }
  }
}

// A command whose output was lost has failed.
int FinishOutput(int exit_code) {
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) {
    return exit_code;
  }
  std::fputs("firn: cannot write to standard output\n", stderr);
  return exit_code == kOk ? kFailed : exit_code;
}

int Main(int argc, char** argv) {
  std::vector<std::string> arguments(argv + 1, argv + argc);
  RewriteHelpRequest(arguments);
  if (const std::optional<int> exit_code = RunIfEtcdServe(argv[0], arguments)) {
    return *exit_code;
  }
  CommandLine line;
  DeclareProgram(line.program(), kCommit);
  const Result<int> exit_code = line.Run(arguments);
  if (!exit_code) {
    std::fprintf(stderr, "%s\nRun with --help for more information.\n",
                 EscapeMessage(exit_code.error().context).c_str());
    return kUsage;
  }
  return *exit_code;
}

}  // namespace

}  // namespace firn::cli

int main(int argc, char** argv) {
  firn::cli::OpenMissingStreams();
  firn::cli::WaitOnPipes();
  try {
    return firn::cli::FinishOutput(firn::cli::Main(argc, argv));
  } catch (const std::exception& error) {  // Thrown by libraries, such as std::bad_alloc.
    std::fprintf(stderr, "firn: %s\n", firn::cli::EscapeMessage(error.what()).c_str());
    return firn::cli::kFailed;
  }
}
