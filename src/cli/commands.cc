// SPDX-License-Identifier: Apache-2.0
#include "cli/commands.h"

#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <system_error>

#include "base/check.h"
#include "base/random.h"
#include "cli/child_process.h"
#include "cli/node/handlers.h"
#include "cli/node/node.h"
#include "cli/node/stdio_loop.h"
#include "cli/places.h"
#include "env/posix_file_system.h"
#include "server/process.h"

namespace firn::cli {

// --- Error reporting.

namespace {

const char* AdviceOnRestoring(ErrorCode code) {
  switch (code) {
    case ErrorCode::kCorruption:
      return "nothing was restored; fetch the backup again from where it came, or take another one";
    case ErrorCode::kAlreadyExists: return "name a directory that does not exist or is empty";
    case ErrorCode::kNoSpace: return "nothing was restored; free disk space, or name another place";
    case ErrorCode::kIo:
      return "nothing was restored; see to what the message names, then try again";
    case ErrorCode::kUnsupported: return "use a version of firn that is as new as the backup";
    default: return nullptr;
  }
}

const char* AdviceFor(const std::string& verb, ErrorCode code) {
  if (const char* advice = verb == "restore" ? AdviceOnRestoring(code) : nullptr) {
    return advice;
  }
  if (verb.starts_with("etcd ") && code == ErrorCode::kIo) {
    return "see to what the message names, then try again";
  }
  if (verb == "serve" && code == ErrorCode::kCorruption) {
    // Restoring an older copy would lose writes that this node has acknowledged.
    return "its cluster has the data: remove this member ('firn remove-member') and let it join "
           "with an empty directory; 'firn repair' is for a node that was alone";
  }
  switch (code) {
    case ErrorCode::kInvalidArgument: return "change the command as the message says";
    case ErrorCode::kNotFound: return "check the path";
    case ErrorCode::kAlreadyExists: return "choose another place";
    case ErrorCode::kBusy: return "end the process that has it open, or name another directory";
    case ErrorCode::kCorruption:
      return "restore the named file from a checkpoint or a backup; 'firn repair' keeps what can "
             "be read";
    case ErrorCode::kIo: return "see the system's log for the device, then start again";
    case ErrorCode::kNoSpace: return "free disk space, then start again";
    case ErrorCode::kReadOnly: return "start again after the first failure has been dealt with";
    case ErrorCode::kUnsupported: return "use the version of firn that wrote the file";
    case ErrorCode::kClosed: return "start again";
    case ErrorCode::kConflict: return "try again";
  }
  return "";
}

}  // namespace

int Fail(const std::string& what, const Error& error) {
  std::fprintf(stderr, "firn %s: %s\nfirn %s: %s\n", what.c_str(), error.Describe().c_str(),
               what.c_str(), AdviceFor(what, error.code));
  return kFailed;
}

FilePath SplitPath(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  if (slash == std::string::npos) {
    return {.directory = ".", .name = path};
  }
  return {.directory = slash == 0 ? "/" : path.substr(0, slash), .name = path.substr(slash + 1)};
}

// --- `firn bench`.

namespace {

Result<void> Become(const std::string& program, const std::vector<std::string>& arguments) {
  std::string name = "firn bench";
  std::vector<std::string> copies = arguments;  // execv takes non-const pointers.
  std::vector<char*> pointers{name.data()};
  for (std::string& argument : copies) {
    pointers.push_back(argument.data());
  }
  pointers.push_back(nullptr);
  ::execv(program.c_str(), pointers.data());
  return Error{errno == ENOENT ? ErrorCode::kNotFound : ErrorCode::kIo,
               program + ": " + std::generic_category().message(errno) +
                   " (the release preset builds it: ./dev build release)"};
}

}  // namespace

int RunBench(const std::vector<std::string>& arguments) {
  Result<std::string> own = OwnProgram();
  if (!own) {
    return Fail("bench", own.error());
  }
  const std::string directory = SplitPath(*own).directory;
  if (!arguments.empty() && arguments.front() == "cluster") {
    return Fail("bench",
                Become(directory + "/firn-bench-cluster", {arguments.begin() + 1, arguments.end()})
                    .error());
  }
  return Fail("bench", Become(directory + "/firn-bench", arguments).error());
}

// --- `firn node`.
//
// Stop signals arrive on a descriptor that the I/O loop polls.

namespace {

void Report(const std::string& what) { std::fprintf(stderr, "firn node: %s\n", what.c_str()); }

Result<void> Converse(const std::shared_ptr<FileSystem>& files, const std::string& directory,
                      int stop) {
  FIRN_TRY_ASSIGN(
      const std::shared_ptr<Engine> engine,
      Engine::Open({.files = files, .scheduler = MakeThreadScheduler(), .seed = EntropySeed()},
                   directory, node::NodeOptions()));
  node::PlainLog log(files, directory);
  node::Node converser;
  AddHandlers(converser, *engine, log);
  node::StdioLoop loop(converser, {.input = STDIN_FILENO, .output = STDOUT_FILENO, .stop = stop},
                       Report);
  Result<void> conversed = loop.Run();
  Result<void> closed = engine->Close();
  return conversed ? std::move(closed) : std::move(conversed);
}

Result<void> RunIn(node::DataDirectory directory, const std::shared_ptr<FileSystem>& files,
                   int stop) {
  Result<void> conversed = Converse(files, directory.path(), stop);
  Result<void> removed = directory.Remove();
  return conversed ? std::move(removed) : std::move(conversed);
}

Result<void> Run(const std::string& directory) {
  FIRN_TRY_ASSIGN(const server::StopSignals signals, server::StopSignals::Install());
  const int stop = signals.descriptor();
  const std::shared_ptr<FileSystem> files = PosixFileSystem();
  if (!directory.empty()) {
    FIRN_TRY(RequireNoNode(directory));
    return RunIn(node::DataDirectory::Named(directory), files, stop);
  }
  FIRN_TRY_ASSIGN(node::DataDirectory temporary, node::DataDirectory::Temporary(files));
  return RunIn(std::move(temporary), files, stop);
}

}  // namespace

int RunNode(const std::string& directory) {
  const Result<void> ran = Run(directory);
  return ran ? kOk : Fail("node", ran.error());
}

}  // namespace firn::cli
