// SPDX-License-Identifier: Apache-2.0
//
// `firn restore` and `firn recover` bootstrap a new cluster from a backup or a surviving node.
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <iostream>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "cli/atomic_file.h"
#include "cli/command_line.h"
#include "cli/output.h"
#include "cli/path_kind.h"
#include "cli/paths.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"
#include "replica/backup.h"
#include "replica/recovery.h"
#include "server/stop_signals.h"

namespace firn::cli {
namespace {

constexpr std::size_t kReadBytes = std::size_t{1} << 20;

// Returns an invalid descriptor for standard input.
Result<posix::Descriptor> OpenBackup(const std::string& path) {
  if (path == "-") {
    if (::isatty(STDIN_FILENO) == 1) {
      return Error{ErrorCode::kInvalidArgument,
                   "standard input is a terminal: specify a file or use a pipe"};
    }
    return posix::Descriptor();
  }
  FIRN_TRY_ASSIGN(posix::Descriptor file, posix::OpenDescriptor("open", path, O_RDONLY));
  struct stat status{};
  if (::fstat(file.get(), &status) == 0 && S_ISDIR(status.st_mode)) {
    return Error{ErrorCode::kInvalidArgument,
                 path + " is a directory; expected a file written by 'firn backup'"};
  }
  return file;
}

struct BackupInput {
  // Passes all input to `sink`, which feeds `reader`. A stop signal aborts it with kClosed, so that
  // partial output is removed as after any other failure.
  template <typename Sink>
  Result<void> CopyTo(Sink& sink, const BackupReader& reader) const {
    ProgressLine progress(stderr, show_progress);
    std::vector<char> buffer(kReadBytes);
    while (true) {
      pollfd polled[] = {{.fd = descriptor, .events = POLLIN, .revents = 0},
                         {.fd = signals.descriptor(), .events = POLLIN, .revents = 0}};
      posix::RetryOnEintr([&] { return ::poll(polled, std::size(polled), -1); });
      if (signals.HasReason()) {
        return Error{ErrorCode::kClosed, "interrupted; nothing was restored"};
      }
      const ssize_t count =
          posix::RetryOnEintr([&] { return ::read(descriptor, buffer.data(), buffer.size()); });
      if (count <= 0) {
        return count == 0 ? Result<void>() : posix::SystemError("read", name, errno);
      }
      FIRN_TRY(sink.Take({buffer.data(), static_cast<std::size_t>(count)}));
      if (reader.head()) {
        progress.Show(reader.file_bytes(), reader.head()->bytes);
      }
    }
  }

  std::string name;
  int descriptor;
  const server::StopSignals& signals;
  bool show_progress;
};

// "5.2 MiB of cluster 000000000000004d up to revision 655359"
std::string Describe(const BackupHead& head) {
  return Bytes(head.bytes) + " of cluster " + FormatId(head.cluster) + " up to revision " +
         std::to_string(head.revision);
}

NodeSetup NewNodeSetup(const std::string& directory) {
  NodeSetup setup;
  setup.environment = {
      .files = PosixFileSystem(), .scheduler = MakeThreadScheduler(), .seed = EntropySeed()};
  setup.directory = directory;
  return setup;
}

void PrintNewCluster(const std::string& directory, const Identity& identity,
                     const std::string& details) {
  std::printf(
      "%s: node %llu, the first of cluster %s%s\n"
      "start it with 'firn serve --data %s', then others with empty directories and --join\n",
      directory.c_str(), static_cast<unsigned long long>(identity.node.value),
      FormatId(identity.cluster).c_str(), details.c_str(), directory.c_str());
}

Result<int> CheckBackup(const BackupInput& input) {
  BackupReader::Visitor discard;
  BackupReader reader(input.name, discard);
  FIRN_TRY(input.CopyTo(reader, reader));
  FIRN_TRY(reader.End());
  std::printf("%s: whole, %s\n", input.name.c_str(), Describe(*reader.head()).c_str());
  return kOk;
}

Result<int> RestoreBackup(const BackupInput& input, const std::string& directory) {
  FIRN_TRY(RequireTarget(directory, {PathKind::kUnfinishedNode}));
  const std::string target = ResolvePath(directory).string();
  const auto owner = IntendedOwner(target);
  Restoration restoration(NewNodeSetup(target), input.name);
  FIRN_TRY(input.CopyTo(restoration, restoration.reader()));
  FIRN_TRY_ASSIGN(const Identity identity, restoration.Finish());
  FIRN_TRY(TransferOwnership(target, owner));
  PrintNewCluster(directory, identity, ", with " + Describe(*restoration.reader().head()));
  return kOk;
}

void WarnOfDataLoss(const std::string& from, const Recovery& recovery) {
  std::fprintf(
      stderr,
      "%s: node %llu of cluster %s\n"
      "last entry: term %llu, index %llu\n"
      "Writes that never reached this node will be lost. Compare all survivors and choose the\n"
      "one with the highest term, then the highest index. Never restart any of the old nodes.\n",
      from.c_str(), static_cast<unsigned long long>(recovery.former().node.value),
      FormatId(recovery.former().cluster).c_str(),
      static_cast<unsigned long long>(recovery.last().term.value),
      static_cast<unsigned long long>(recovery.last().index.value));
  if (!recovery.damage().empty()) {
    std::fprintf(stderr, "This node is damaged, so its log may have gone further: %s\n",
                 recovery.damage().c_str());
  }
}

bool Confirm(const std::string& to) {
  std::fprintf(stderr, "Create a new cluster in %s? Type yes: ", to.c_str());
  std::string answer;
  std::getline(std::cin, answer);
  return answer == "yes";
}

}  // namespace

void AddRestoreCommand(const Command& firn) {
  const Command command = firn.Add("restore", "Create a new cluster from a backup", R"(Examples:
  firn restore monday.firn --data /var/lib/firn
  zstd -dc monday.firn.zst | firn restore - --data /var/lib/firn
  firn restore monday.firn --check

Creates the first node of a new cluster from the output of 'firn backup', preserving values and
revisions. The data directory must be missing or empty. The backup is verified while it is read.

Exit codes: 0 success, 1 failure (partial output removed), 2 usage error.)");
  const auto& path = command.Required("FILE", "Backup file, or - for standard input");
  auto& directory = command.Option("--data", "Data directory of the new node (env: FIRN_DATA)");
  DefaultFromEnvironment("FIRN_DATA", directory);
  const bool& check = command.Flag("--check", "Only verify the backup");
  const bool& progress = command.Flag("--progress", "Show progress even without a terminal");
  command.Run([&]() -> Result<int> {
    KeepNewFilesPrivate();
    if (!check && directory.empty()) {
      std::fputs("firn restore: specify --data DIR, or --check to verify the backup\n", stderr);
      return kUsage;
    }
    FIRN_TRY_ASSIGN(const server::StopSignals signals, server::StopSignals::Install());
    FIRN_TRY_ASSIGN(const posix::Descriptor file, OpenBackup(path));
    const BackupInput input{.name = file.valid() ? path : "standard input",
                            .descriptor = file.valid() ? file.get() : STDIN_FILENO,
                            .signals = signals,
                            .show_progress = progress};
    return check ? CheckBackup(input) : RestoreBackup(input, directory);
  });
}

void AddRecoverCommand(const Command& firn) {
  const Command command =
      firn.Add("recover", "Create a new cluster from a survivor of quorum loss", R"(Examples:
  firn recover /var/lib/firn --to /var/lib/firn.new

Use this when a majority of the voters is permanently lost. Creates the first node of a new cluster
from one survivor's values, revisions and sessions, after reporting what may be lost and asking for
confirmation. DIR is not modified, and its node must be stopped. The target must be missing or
empty, and needs about as much space as DIR.

Exit codes: 0 success, 1 failure, 2 usage error or not confirmed.)");
  const auto& from = command.Required("DIR", "Data directory of the surviving node");
  const auto& to = command.Required("--to", "Data directory of the new node");
  const bool& yes = command.Flag("--yes", "Do not ask for confirmation");
  command.Run([&]() -> Result<int> {
    KeepNewFilesPrivate();
    if (!yes && ::isatty(STDIN_FILENO) == 0) {
      std::fputs("firn recover: standard input is not a terminal; use --yes to confirm\n", stderr);
      return kUsage;
    }
    const std::string source = ResolvePath(from).string();
    const std::string target = ResolvePath(to).string();
    if (IsWithin(target, source)) {
      return Error{ErrorCode::kInvalidArgument, to + ": the target must be outside " + from};
    }
    FIRN_TRY(RequireSource(from, PathKind::kNode));
    FIRN_TRY(RequireTarget(to, {PathKind::kUnfinishedNode}));
    const auto owner = IntendedOwner(to, from);
    FIRN_TRY_ASSIGN(const auto recovery, Recovery::Begin(NewNodeSetup(target), source));
    WarnOfDataLoss(from, *recovery);
    if (!yes && !Confirm(to)) {
      std::fputs("firn recover: aborted; nothing was changed\n", stderr);
      return kUsage;
    }
    FIRN_TRY_ASSIGN(const Identity identity, recovery->Finish());
    FIRN_TRY(TransferOwnership(target, owner));
    PrintNewCluster(to, identity, "");
    return kOk;
  });
}

}  // namespace firn::cli
