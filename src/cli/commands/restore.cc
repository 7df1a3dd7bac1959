// SPDX-License-Identifier: Apache-2.0
//
// `firn restore` creates a new cluster or a database from a backup.
#include <cstdio>
#include <string>

#include "base/check.h"
#include "cli/archive/key_flag.h"
#include "cli/commands/commands.h"
#include "cli/commands/restore_archive.h"
#include "cli/commands/restore_sources.h"
#include "cli/common/command_line.h"
#include "cli/common/path_kind.h"
#include "cli/common/strict_flag.h"
#include "server/stop_signals.h"

namespace firn::cli {

namespace {

Result<void> Restore(const RestoreRequest& request) {
  if (!request.key && request.source != "-" &&
      RecognizePath(request.source).value_or(PathKind::kMissing) == PathKind::kEtcdSnapshot) {
    return RestoreEtcdSnapshot(request);
  }
  return RestoreBackup(request);  // Also reports what else the source is.
}

}  // namespace

void AddRestoreCommand(const Command& firn) {
  const Command command =
      firn.Add("restore", "Create a cluster or a database from a backup or an archive", R"(Examples:
  firn restore monday.firn --data /var/lib/firn
  zstd -dc monday.firn.zst | firn restore - --data /var/lib/firn
  firn restore monday.firn --check
  firn restore snapshot.db --data /var/lib/etcd
  firn restore s3://bucket/firn --at '10m ago' --data /var/lib/firn

Creates the first node of a new cluster from the output of 'firn backup' or of 'etcdctl snapshot
save', preserving values and revisions. The data directory must be missing or empty. The file is
verified while it is read.

From the URL or directory of an archive, it restores the newest state or an earlier moment. An
archive of the library, or the output of 'firn backup --data', becomes a database. So does a
backup or checkpoint of the library. Of a folder of such backups, it restores the newest.

A time is an age ('2 days 3h ago'), a time of today, a date and time, RFC 3339, or @ and Unix
seconds. Without a zone it is local. A time with more than three decimals names a microsecond, and
any other time a whole millisecond. Check the time that the command reports: an archive that has
lost the newest objects of its log just seems to end earlier.

A restore changes nothing in the archive, and can be repeated if it is interrupted. The new cluster
can archive to the same URL, where it gets folders of its own.

Exit codes: 0 success, 1 failure (partial output removed), 2 usage error.)");
  const auto& path =
      command.Required("FILE", "Backup, archive or etcd snapshot; - for standard input");
  auto& directory =
      command.Option("--data", "Directory of the new node or database (env: FIRN_DATA)");
  DefaultFromEnvironment("FIRN_DATA", directory);
  const bool& check = command.Flag("--check", "Only verify the backup");
  const bool& progress = command.Flag("--progress", "Show progress even without a terminal");
  const StrictFlag strict(command);
  const ArchiveRestoreFlags archive(command, strict, progress);
  const KeyFlag key_flag(command);
  const bool& skips_hash_check = command.Flag("--skip-hash-check", kSkipHashCheckHelp);
  command.Run([&, archive, key_flag, strict]() -> Result<int> {
    if (!check && directory.empty()) {
      std::fputs("firn restore: specify --data DIR, or --check to verify the backup\n", stderr);
      return kUsage;
    }
    FIRN_TRY(RejectCluster(path));
    FIRN_TRY_ASSIGN(const encryption::OptionalKey key, key_flag.Read());
    FIRN_TRY_ASSIGN(const auto exit_code,
                    archive.RestoreIfArchive(path, check ? "" : directory, key));
    if (exit_code) {
      return *exit_code;
    }
    FIRN_TRY_ASSIGN(const server::StopSignals signals, server::StopSignals::Install());
    FIRN_TRY(Restore({.source = path,
                      .directory = check ? "" : directory,
                      .shows_progress = progress,
                      .signals = signals,
                      .strict = strict,
                      .skips_hash_check = skips_hash_check,
                      .key = key}));
    return kOk;
  });
}

}  // namespace firn::cli
