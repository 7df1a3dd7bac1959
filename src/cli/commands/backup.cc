// SPDX-License-Identifier: Apache-2.0
//
// `firn backup` downloads a backup, verifying it on the way.
#include <unistd.h>

#include <cerrno>
#include <optional>

#include "base/check.h"
#include "cli/atomic_file.h"
#include "cli/byte_count.h"
#include "cli/client_command.h"
#include "cli/commands/commands.h"
#include "cli/private_files.h"
#include "cli/progress_line.h"
#include "replica/backup/backup_format.h"
#include "replica/backup/backup_reader.h"

namespace firn::cli {

namespace {

// Streams a backup to `file`, or to standard output if there is none. `reader` verifies it.
Outcome DownloadBackup(const ClientContext& context, std::optional<AtomicFile>& file,
                       BackupReader& reader, bool show_progress) {
  ProgressLine progress(context.streams.err, show_progress);
  client::BackupStream backup = context.client->Backup(context.options);
  while (true) {
    FIRN_TRY_ASSIGN(const std::optional<std::string> chunk, backup.Next());
    if (!chunk) {
      break;
    }
    FIRN_TRY(reader.Take(*chunk));
    progress.Show(reader.file_bytes(), reader.head() ? reader.head()->bytes : 0);
    if (file) {
      FIRN_TRY(file->Append(*chunk));
    } else if (std::fwrite(chunk->data(), chunk->size(), 1, context.streams.out) != 1 ||
               std::fflush(context.streams.out) != 0) {
      return posix::SyncError("write", "standard output", errno);
    }
  }
  FIRN_TRY(reader.End());
  if (file) {
    FIRN_TRY(file->Finish());
  }
  return kOk;
}

}  // namespace

void AddBackupCommand(const ClientRoot& root) {
  const ClientCommand command(
      root, "backup", "Save an online backup of the store",
      "  firn backup monday.firn\n"
      "  firn backup - --node 10.0.0.2:7101 | zstd > monday.firn.zst\n"
      "  firn restore monday.firn --data /var/lib/firn\n\n"
      "The backup contains every write acknowledged before it starts. The file is\n"
      "renamed into place once it is complete and synced.\n");
  command.app()
      .get_option("--timeout")
      ->description("Seconds to wait for each response [120 once the transfer has started]");
  const auto& path = command.Required("FILE", "Output file, or - for standard output");
  const bool& force = command.Flag("--force", "Overwrite an existing file");
  const bool& progress = command.Flag("--progress", "Show progress even without a terminal");
  command.Run([&](const ClientContext& context) -> Outcome {
    KeepNewFilesPrivate();
    std::optional<AtomicFile> file;
    if (path != "-") {
      FIRN_TRY_ASSIGN(AtomicFile created, AtomicFile::Begin(path, force));
      file.emplace(std::move(created));
    } else if (::isatty(::fileno(context.streams.out)) == 1) {
      return Error{ErrorCode::kInvalidArgument,
                   "standard output is a terminal: specify a file or use a pipe"};
    }
    BackupReader::Visitor discard;
    BackupReader reader("the backup", discard);
    const int exit_code = context.Report(DownloadBackup(context, file, reader, progress));
    if (exit_code != kOk && !file && reader.offset() > 0) {
      context.Warn("the output is truncated, and 'firn restore' will reject it");
    }
    if (exit_code != kOk || !file) {
      return exit_code;
    }
    const BackupHead& head = *reader.head();
    const std::string cluster = ClusterName(head.cluster);
    return context.PrintResult({{"file", path},
                                {"size_bytes", reader.offset()},
                                {"cluster_id", cluster},
                                {"index", head.index},
                                {"term", head.term},
                                {"revision", head.revision}},
                               path + ": " + Bytes(reader.offset()) + ", cluster " + cluster +
                                   " up to revision " + std::to_string(head.revision) + "\n");
  });
}

}  // namespace firn::cli
