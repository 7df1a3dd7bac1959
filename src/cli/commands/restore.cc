// SPDX-License-Identifier: Apache-2.0
//
// `firn restore` creates a new cluster from a backup.
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <string>
#include <vector>

#include "base/check.h"
#include "cli/byte_count.h"
#include "cli/command_line.h"
#include "cli/commands/commands.h"
#include "cli/file_owner.h"
#include "cli/new_cluster.h"
#include "cli/path_kind.h"
#include "cli/paths.h"
#include "cli/private_files.h"
#include "cli/progress_line.h"
#include "replica/backup/backup_reader.h"
#include "replica/restoration.h"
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

}  // namespace firn::cli
