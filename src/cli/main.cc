// SPDX-License-Identifier: Apache-2.0
//
// The `firn` program, and the commands that only call into other code.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <exception>

#include "base/check.h"
#include "base/random.h"
#include "cli/child_process.h"
#include "cli/client_command.h"
#include "cli/etcd_flags.h"
#include "cli/node/node.h"
#include "cli/node/stdio_loop.h"
#include "cli/path_kind.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"
#include "server/stop_signals.h"

namespace firn::cli {
namespace {

Result<void> ServeStdio(const std::shared_ptr<FileSystem>& files, const std::string& directory,
                        int stop) {
  FIRN_TRY_ASSIGN(
      const std::shared_ptr<Engine> engine,
      Engine::Open({.files = files, .scheduler = MakeThreadScheduler(), .seed = EntropySeed()},
                   directory, node::NodeOptions()));
  node::PlainLog log(files, directory);
  node::Node dispatcher;
  AddHandlers(dispatcher, *engine, log);
  node::StdioLoop loop(
      dispatcher, {.input = STDIN_FILENO, .output = STDOUT_FILENO, .stop = stop},
      [](const std::string& text) { std::fprintf(stderr, "firn node: %s\n", text.c_str()); });
  Result<void> served = loop.Run();
  Result<void> closed = engine->Close();
  return served ? std::move(closed) : std::move(served);
}

void AddNodeCommand(const Command& firn) {
  const Command command =
      firn.Add("node", "Serve the JSON line protocol on stdin and stdout", R"(Examples:
  firn node                      use a temporary directory, removed on exit
  firn node --data /tmp/n1       keep the data across restarts and crashes
  echo '{"src":"c0","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}' \
    | firn node

Reads one JSON request per line from standard input and writes one reply per line to standard
output. Diagnostics go to standard error. Exits at end of input, or on SIGINT, SIGTERM or SIGHUP.
The directory must not be in use by another process.)");
  const auto& path = command.Option("--data", "Data directory, created if missing");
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
    FIRN_TRY(ServeStdio(files, directory.path(), signals.descriptor()));
    FIRN_TRY(directory.Remove());
    return kOk;
  });
}

void AddInspectCommands(const Command& firn) {
  const Command inspect = firn.Add("inspect", "Dump a database file", R"(Examples:
  firn inspect wal /tmp/n1/000001.wal
  firn inspect table /tmp/n1/L0_001.sst
  firn inspect manifest /tmp/n1/MANIFEST-000001

The file is only read, so the database may be in use. A write in progress may then appear torn.)");
  const auto add = [&](const char* name, const char* summary, int (*dump)(const std::string&)) {
    const Command command = inspect.Add(name, summary);
    const auto& file = command.Required("FILE", "File to dump");
    command.Run([&file, dump]() -> Result<int> {
      FIRN_TRY(RejectOtherProducts(SplitPath(file).directory));  // Their files are not corrupt.
      return dump(file);
    });
  };
  add("wal", "Print the header and records of a write-ahead log segment", InspectWal);
  add("table", "Print a table's properties and verify its blocks", InspectTable);
  add("manifest", "Print the version edits in a manifest", InspectManifest);

  const Command verify = firn.Add("verify", "Verify all checksums of a database", R"(Examples:
  firn verify /tmp/n1

Reads every table block and the write-ahead log, without modifying anything. If the database is in
use, verify a checkpoint of it instead.)");
  const auto& directory = verify.Required("DIR", "Database directory");
  verify.Run([&] { return Verify(directory); });
}

void AddRepairCommand(const Command& firn) {
  const Command repair =
      firn.Add("repair", "Salvage a corrupt database into a new one", R"(Examples:
  firn repair /var/lib/app --to /var/lib/app.new

Use this when a database fails to open or reads report corruption. Copies intact tables, the
readable blocks of corrupt ones, and all readable log records. Tolerates a missing SUPER file,
manifest, table or log segment. Reports each loss by file, offset and key range. DIR is not modified
and must not be in use. The target must be missing or empty, and needs about as much space as DIR.

Exit codes: 0 no data lost, 3 repaired with the listed losses, 1 failure (output removed).)");
  const auto& from = repair.Required("DIR", "Directory of the corrupt database");
  const auto& to = repair.Required("--to", "Directory for the new database");
  repair.Run([&] { return Repair(from, to); });
}

// Execs the benchmark program next to this executable.
void AddBenchCommand(const Command& firn) {
  const Command bench =
      firn.Add("bench", "Benchmark against RocksDB and LevelDB, or etcd ('bench cluster')");
  bench.app().prefix_command()->set_help_flag();
  bench.Run([bench]() -> Result<int> {
    FIRN_TRY_ASSIGN(const std::string self, OwnProgram());
    std::string program = SplitPath(self).directory + "/firn-bench";
    std::vector<std::string> arguments = bench.app().remaining();
    if (!arguments.empty() && arguments.front() == "cluster") {
      program += "-cluster";
      arguments.erase(arguments.begin());
    }
    arguments.insert(arguments.begin(), "firn bench");
    ::execv(program.c_str(), MakeArgv(arguments).data());
    Error error = posix::SystemError("run", program, errno);
    error.context += " (build it with ./dev build release)";
    return error;
  });
}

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
  if (const std::optional<int> exit_code = RunIfEtcdServe(argv[0], arguments)) {
    return *exit_code;
  }
  CommandLine line;
  line.app.set_version_flag("--version", "firn " FIRN_VERSION, "Print the version");
  line.app.footer(
      "Exit codes: 0 success, 1 failure, 2 usage error.\n"
      "Commands that talk to a cluster have additional codes; see their --help.");
  const Command firn(line);
  const ClientEnvironment environment;
  AddNodeCommand(firn);
  AddServerCommands(firn);
  AddInspectCommands(firn);
  AddOpenCommand(firn);
  AddImportCommand(firn);
  AddRepairCommand(firn);
  AddRecoverCommand(firn);
  AddRestoreCommand(firn);
  AddCertCommand(firn);
  AddEtcdCommands(firn);
  AddClientCommands({firn, environment});
  AddDemoCommand(firn);
  AddBenchCommand(firn);
  firn.Add("version", "Print the version").app().callback([] { std::puts("firn " FIRN_VERSION); });
  try {
    if (const Result<int> ran = line.Run(arguments); !ran) {
      std::fprintf(stderr, "%s\nRun with --help for more information.\n",
                   ran.error().context.c_str());
      return kUsage;
    }
  } catch (const CLI::ParseError& error) {
    // Help goes to standard output and is not an error.
    return line.app.exit(error) == 0 ? kOk : kUsage;
  }
  return line.exit_code;
}

}  // namespace
}  // namespace firn::cli

int main(int argc, char** argv) {
  firn::cli::OpenMissingStreams();
  firn::cli::WaitOnPipes();
  // gRPC's own resolver waits for DNS even if /etc/hosts has the name, for longer than a probe
  // lasts.
  ::setenv("GRPC_DNS_RESOLVER", "native", 0);
  try {
    return firn::cli::FinishOutput(firn::cli::Main(argc, argv));
  } catch (const std::exception& error) {  // Thrown by libraries, such as std::bad_alloc.
    std::fprintf(stderr, "firn: %s\n", error.what());
    return firn::cli::kFailed;
  }
}
