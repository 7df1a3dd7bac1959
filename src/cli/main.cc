// SPDX-License-Identifier: Apache-2.0
//
// Firn's command line. Each command has help text with examples ready to paste. The commands are
// implemented in other files.
#include <fcntl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <cstdlib>
#include <exception>

#include "cli/client_verbs.h"
#include "cli/client_words.h"
#include "cli/commands.h"
#include "cli/demo_command.h"
#include "cli/etcd_verbs.h"
#include "cli/server_verbs.h"

namespace firn::cli {
namespace {

constexpr const char* kExitCodes =
    "Exit codes: 0 done, 1 failed (standard error says why), 2 the command line makes no sense.\n"
    "The verbs that talk to a cluster have more: see their --help.";

constexpr const char* kNodeExamples = R"(Examples:
  firn node                      in a temporary directory, removed at the end
  firn node --data /tmp/n1       keeps its data: kill it, start it again, nothing is lost
  echo '{"src":"c0","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}' \
    | firn node

One JSON message per line on standard input, one answer per line on standard output, reports on
standard error. Ends with its input, or when told to by SIGINT, SIGTERM or SIGHUP. A directory that
others still use is refused: end them, or name another.)";

constexpr const char* kOpenExamples = R"(Examples:
  firn open /var/lib/app                 then: scan user: / put user:1 "Alice B." / levels / help
  echo 'scan user: 1000' | firn open /var/lib/app --read-only

Commands on a database that programs embed, one a line, with history and completion on a terminal.
Nobody else may have it open, unless it is a checkpoint or a copy.)";

constexpr const char* kInspectExamples = R"(Examples:
  firn inspect wal /tmp/n1/000001.wal
  firn inspect table /tmp/n1/L0_001.sst
  firn inspect manifest /tmp/n1/MANIFEST-000001

The files may belong to a database that is running: nothing is changed, but what is being written
right now may look torn.)";

constexpr const char* kVerifyExamples = R"(Examples:
  firn verify /tmp/n1

Reads every block of every table and checks every checksum, and the log. Changes nothing. For a
database that is running, verify a checkpoint of it.)";

constexpr const char* kImportExamples = R"(Examples:
  firn import leveldb /var/lib/app/db                    in its place
  firn import leveldb /var/lib/app/db --to /var/lib/app/new

All keys and values of a database of LevelDB become one of Firn. Without --to it takes the place of
the old one, whose files are kept in DIR.leveldb. The program must not run meanwhile. Start it with
LD_PRELOAD=libfirn-leveldb.so afterwards, and it uses Firn without another change.)";

constexpr const char* kRepairExamples = R"(Examples:
  firn repair /var/lib/app --to /var/lib/app.new

For a database that does not open any more, or of which reads fail. Copies every table that is
whole, keeps the readable blocks of the others, and what the log holds, also behind damage. SUPER,
manifest, tables and log segments may be missing. DIR is only read, and must not be in use; NEW must
not exist or be empty, and takes about as much space. Says what is lost: which file, where in it,
which keys.

Exit codes: 0 nothing is lost, 3 NEW is complete but for what is listed, 1 nothing could be done and
nothing is left of NEW.)";

constexpr const char* kRecoverExamples = R"(Examples:
  firn recover /var/lib/firn --to /var/lib/firn.new

For a cluster that has lost the majority of its voters for good. Makes the start of a new cluster of
what one survivor knows to be committed: values, revisions and sessions. DIR is only read, and its
node must not run; NEW must not exist or be empty, and takes about as much space. Says what may be
lost, and asks before it goes on; scripts say --yes.

Exit codes: 0 done, 1 nothing was done (standard error says why), 2 nobody agreed.)";

constexpr const char* kRestoreExamples = R"(Examples:
  firn restore monday.firn --data /var/lib/firn
  zstd -dc monday.firn.zst | firn restore - --data /var/lib/firn
  firn restore monday.firn --check

Makes the first node of a new cluster of what 'firn backup' has written: values and revisions stay.
DIR must not exist or be empty. Everything is checked before it becomes a node; if anything is
wrong, nothing is left of DIR. --check only reads the backup and says whether it is whole.

Exit codes: 0 done, 1 nothing was done (standard error says why), 2 the command line makes no
sense.)";

constexpr const char* kCertExamples = R"(Examples:
  firn cert dev                                     for five nodes on this machine, in ./certs
  firn cert dev --directory tls --nodes 3 --host db1.example.org --host 10.0.0.7

Certificates of nodes and clients are good for 825 days, the authority's for ten years.)";

constexpr std::uint64_t kCertNodesMax = 1000;

constexpr const char* kDemoExamples = R"(Examples:
  firn demo                                        keys: 1-5 kill, p pause, r bring back, q end
  firn demo --script 'kill leader; wait 3; restart; wait 2'
  firn demo --nodes 3 --script 'pause leader; wait 5; restart' --seconds 10

Starts nodes on loopback, on ports that the system chooses, loads them, and counts what was
acknowledged, what of it was lost (nothing may be) and for how long nothing was acknowledged. Steps
of a script: kill WHOM, pause WHOM, restart [NODE], wait SECONDS; whom is leader, follower or a
number. At the end all nodes come back and everything is read. Ctrl-C leaves nothing running.)";

struct Arguments {
  DemoArguments demo;
  OpenArguments open;
  std::string node_directory;
  std::string verify_directory;
  std::string damaged_directory;
  std::string repaired_directory;
  std::string imported_directory;
  std::string import_target;
  std::string survivor_directory;
  std::string new_directory;
  bool is_agreed = false;
  RestoreArguments restore;
  std::string file;
  std::vector<std::string> bench;
  CertificateRequest certificates;
  EtcdArguments etcd;
};

void AddInspect(CLI::App& app, Arguments& arguments, int& exit_code) {
  CLI::App& inspect = *app.add_subcommand("inspect", "Print what is in a file of a database");
  inspect.require_subcommand(1);
  inspect.footer(kInspectExamples);
  struct Verb {
    const char* name;
    const char* about;
    int (*run)(const std::string&);
  };
  const Verb verbs[] = {
      {"wal", "Segment of the write-ahead log: header and records", InspectWal},
      {"table", "Table: its properties, after checking every block", InspectTable},
      {"manifest", "Manifest: the edits that make the set of tables", InspectManifest}};
  for (const Verb& verb : verbs) {
    CLI::App& command = *inspect.add_subcommand(verb.name, verb.about);
    command.add_option("FILE", arguments.file, "The file")->required();
    command.footer(kInspectExamples);
    command.callback([&, run = verb.run] { exit_code = run(arguments.file); });
  }
}

void AddOpen(CLI::App& app, OpenArguments& arguments, int& exit_code) {
  CLI::App& open = *app.add_subcommand("open", "Look into a database, and change it, by commands");
  open.add_option("DIR", arguments.directory, "Its directory")->required();
  open.add_flag("--create", arguments.creates, "Make it where there is none");
  open.add_flag("--read-only", arguments.is_read_only, "Change nothing");
  open.footer(kOpenExamples);
  open.callback([&] { exit_code = OpenShell(arguments); });
}

void AddImport(CLI::App& app, Arguments& arguments, int& exit_code) {
  CLI::App& import = *app.add_subcommand("import", "Make a database of one that others wrote");
  import.require_subcommand(1);
  import.footer(kImportExamples);
  CLI::App& leveldb = *import.add_subcommand("leveldb", "A database of LevelDB");
  leveldb.add_option("DIR", arguments.imported_directory, "Its directory")->required();
  leveldb.add_option("--to", arguments.import_target, "Where the new one goes");
  leveldb.footer(kImportExamples);
  leveldb.callback(
      [&] { exit_code = ImportLevelDB(arguments.imported_directory, arguments.import_target); });
}

void AddRepair(CLI::App& app, Arguments& arguments, int& exit_code) {
  CLI::App& repair =
      *app.add_subcommand("repair", "Make a new database of what is left of a damaged one");
  repair.add_option("DIR", arguments.damaged_directory, "The damaged one")->required();
  repair.add_option("--to", arguments.repaired_directory, "Where the new one goes")->required();
  repair.footer(kRepairExamples);
  repair.callback(
      [&] { exit_code = Repair(arguments.damaged_directory, arguments.repaired_directory); });
}

void AddRecover(CLI::App& app, Arguments& arguments, int& exit_code) {
  CLI::App& recover = *app.add_subcommand(
      "recover", "Make a new cluster of one node, where the majority is lost for good");
  recover.add_option("DIR", arguments.survivor_directory, "The data directory of the survivor")
      ->required();
  recover.add_option("--to", arguments.new_directory, "Where the new one goes")->required();
  recover.add_flag("--yes", arguments.is_agreed, "Do not ask");
  recover.footer(kRecoverExamples);
  recover.callback([&] {
    exit_code = Recover(arguments.survivor_directory, arguments.new_directory, arguments.is_agreed);
  });
}

void AddRestore(CLI::App& app, RestoreArguments& arguments, int& exit_code) {
  CLI::App& restore = *app.add_subcommand("restore", "Make a new cluster of a backup");
  restore.add_option("FILE", arguments.file, "The backup; -: standard input")->required();
  if (const char* directory = std::getenv("FIRN_DATA")) {
    arguments.directory = directory;
  }
  restore.add_option("--data", arguments.directory, "The new node's directory; else FIRN_DATA");
  restore.add_flag("--check", arguments.is_check, "Only see whether the backup is whole");
  restore.add_flag("--progress", arguments.shows_progress,
                   "Say how far it is, also where standard error is no terminal");
  restore.footer(kRestoreExamples);
  restore.callback([&] { exit_code = Restore(arguments); });
}

void AddCert(CLI::App& app, Arguments& arguments, int& exit_code) {
  CLI::App& cert = *app.add_subcommand("cert", "Make certificates for TLS");
  cert.require_subcommand(1);
  cert.footer(kCertExamples);
  CLI::App& dev = *cert.add_subcommand("dev", "An authority for development, and what it signs");
  CertificateRequest& request = arguments.certificates;
  dev.add_option("--directory", request.directory, "Where to, made if it does not exist")
      ->capture_default_str();
  dev.add_option("--nodes", request.nodes, "For nodes 1 to this")
      ->check(CLI::Range(std::uint64_t{1}, kCertNodesMax))
      ->capture_default_str();
  dev.add_option("--host", request.hosts, "Name or address of nodes besides localhost; repeatable")
      ->allow_extra_args(false);
  dev.footer(kCertExamples);
  dev.callback([&] { exit_code = MakeDevelopmentCertificates(request); });
}

void AddDemo(CLI::App& app, DemoArguments& arguments, int& exit_code) {
  CLI::App& demo = *app.add_subcommand("demo", "Do harm to a cluster of five and see it survive");
  demo.add_option("--data", arguments.directory, "Keep the nodes' directories and logs here");
  demo.add_option("--nodes", arguments.nodes, "How many")->capture_default_str();
  demo.add_option("--writers", arguments.writers, "Writes under way at a time")
      ->capture_default_str();
  demo.add_option("--script", arguments.script, "Do this to them, instead of what keys say");
  demo.add_option("--seconds", arguments.seconds,
                  "End after so long; 0: with the script, or when told to")
      ->capture_default_str();
  demo.footer(kDemoExamples);
  demo.callback([&] { exit_code = RunDemo(arguments); });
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

int Main(int argc, char** argv) {
  CLI::App app("Firn, an ordered key-value store", "firn");
  app.require_subcommand(1);
  app.set_version_flag("--version", "firn " FIRN_VERSION, "Print the version");
  app.footer(kExitCodes);
  Arguments arguments;
  int exit_code = kOk;

  CLI::App& node = *app.add_subcommand("node", "Speak the JSON line protocol on stdin and stdout");
  node.add_option("--data", arguments.node_directory,
                  "Keep the data in this directory, made if it does not exist");
  node.footer(kNodeExamples);
  node.callback([&] { exit_code = RunNode(arguments.node_directory); });

  AddServerVerbs(app, exit_code);

  AddInspect(app, arguments, exit_code);

  CLI::App& verify = *app.add_subcommand("verify", "Check every byte of a database");
  verify.add_option("DIR", arguments.verify_directory, "Its directory")->required();
  verify.footer(kVerifyExamples);
  verify.callback([&] { exit_code = Verify(arguments.verify_directory); });

  AddOpen(app, arguments.open, exit_code);
  AddImport(app, arguments, exit_code);
  AddRepair(app, arguments, exit_code);

  AddRecover(app, arguments, exit_code);

  AddRestore(app, arguments.restore, exit_code);

  AddCert(app, arguments, exit_code);

  AddEtcdVerbs(app, arguments.etcd, exit_code);

  const ClientProgram client_program;
  AddClientVerbs(app, client_program, exit_code);

  AddDemo(app, arguments.demo, exit_code);

  CLI::App& bench =
      *app.add_subcommand("bench", "Compare Firn with RocksDB and LevelDB; cluster: with etcd");
  bench.prefix_command();
  bench.set_help_flag();
  bench.callback([&] { exit_code = RunBench(bench.remaining()); });

  app.add_subcommand("version", "Print the version")->callback([] {
    std::puts("firn " FIRN_VERSION);
  });

  Result<std::vector<std::string>> words =
      ArrangeWords(app, std::vector<std::string>(argv + 1, argv + argc));
  if (!words) {
    std::fprintf(stderr, "%s\nRun with --help for more information.\n",
                 words.error().context.c_str());
    return kUsage;
  }
  try {
    app.parse(*std::move(words));
  } catch (const CLI::ParseError& error) {
    // Help goes to standard output and is not an error.
    return app.exit(error) == 0 ? kOk : kUsage;
  }
  if (exit_code == kOk && (std::fflush(stdout) != 0 || std::ferror(stdout) != 0)) {
    std::fprintf(stderr, "firn: standard output cannot be written\n");
    return kFailed;
  }
  return exit_code;
}

}  // namespace
}  // namespace firn::cli

int main(int argc, char** argv) {
  firn::cli::OpenMissingStreams();
  try {
    return firn::cli::Main(argc, argv);
  } catch (const std::exception& error) {  // Thrown by libraries, such as std::bad_alloc.
    std::fprintf(stderr, "firn: %s\n", error.what());
    return firn::cli::kFailed;
  }
}
