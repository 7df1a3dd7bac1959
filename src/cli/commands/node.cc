// SPDX-License-Identifier: Apache-2.0
//
// `firn node` serves the JSON line protocol (cli/node) on the standard streams.
#include "cli/node/node.h"

#include <unistd.h>

#include <cstdio>

#include "base/check.h"
#include "base/random.h"
#include "cli/commands/commands.h"
#include "cli/common/path_kind.h"
#include "cli/node/data_directory.h"
#include "cli/node/handlers.h"
#include "cli/node/stdio_loop.h"
#include "cli/store/directory_opener.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"
#include "server/stop_signals.h"

namespace firn::cli {

namespace {

Result<void> ServeStdio(const std::shared_ptr<FileSystem>& files, const std::string& directory,
                        const DirectoryOpener& opener, bool is_kept, int stop) {
  const Options options = node::NodeOptions();
  FIRN_TRY_ASSIGN(
      const std::shared_ptr<Engine> engine,
      opener.OpenEngine({.files = files,
                         .scheduler = MakeThreadScheduler(options.background_threads),
                         .seed = EntropySeed(),
                         // The specification reports the sizes of tables, with their values.
                         .separates_values = false},
                        directory, options));
  node::PlainLog log(files, directory);
  node::Node dispatcher;
  AddHandlers(dispatcher, *engine, log);
  node::StdioLoop loop(
      dispatcher, {.input = STDIN_FILENO, .output = STDOUT_FILENO, .stop = stop},
      [](const std::string& text) { std::fprintf(stderr, "firn node: %s\n", text.c_str()); },
      is_kept ? node::SyncerOf(*engine) : nullptr);
  Result<void> served = loop.Run();
  Result<void> closed = engine->Close();
  return served ? std::move(closed) : std::move(served);
}

}  // namespace

void AddNodeCommand(const Command& firn) {
  const Command command =
      firn.Add("node", "Serve the JSON line protocol on stdin and stdout", R"(Examples:
  firn node                      use a temporary directory, removed on exit
  firn node --data /tmp/n1       keep the data across crashes and power losses
  echo '{"src":"c0","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}' \
    | firn node

Reads one JSON request per line from standard input and writes one reply per line to standard
output. Diagnostics go to standard error. Exits at end of input, or on SIGINT, SIGTERM or SIGHUP.
The directory must not be in use by another process. With --data, writes are synced before the
replies leave, and pipelined requests share a sync.)");
  const auto& path = command.Option("--data", "Data directory, created if missing");
  const DirectoryOpener& opener = DirectoryOpener::AddTo(command);
  command.Run([&]() -> Result<int> {
    using node::DataDirectory;
    FIRN_TRY_ASSIGN(const server::StopSignals signals, server::StopSignals::Install());
    if (!path.empty()) {
      FIRN_TRY(RejectNodeDirectory(path));
      FIRN_TRY(RequireTarget(path, {PathKind::kDatabase}));
    }
    const std::shared_ptr<FileSystem> files = PosixFileSystem();
    FIRN_TRY_ASSIGN(DataDirectory directory,
                    path.empty() ? DataDirectory::Temporary(files) : DataDirectory::Named(path));
    FIRN_TRY(ServeStdio(files, directory.path(), opener, !path.empty(), signals.descriptor()));
    FIRN_TRY(directory.Remove());
    return kOk;
  });
}

}  // namespace firn::cli
