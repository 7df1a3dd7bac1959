// SPDX-License-Identifier: Apache-2.0
//
// `firn restore` creates a new cluster from a backup.
#include <cstdio>
#include <string>

#include "base/check.h"
#include "cli/command_line.h"
#include "cli/commands/commands.h"
#include "cli/path_kind.h"
#include "cli/private_files.h"
#include "cli/restore_sources.h"
#include "server/stop_signals.h"

namespace firn::cli {

namespace {

Result<void> Restore(const RestoreRequest& request) {
  if (request.source != "-" &&
      RecognizePath(request.source).value_or(PathKind::kMissing) == PathKind::kEtcdSnapshot) {
    return RestoreEtcdSnapshot(request);
  }
  return RestoreBackup(request);  // Also reports what else the source is.
}

}  // namespace

void AddRestoreCommand(const Command& firn) {
  const Command command = firn.Add("restore", "Create a new cluster from a backup", R"(Examples:
  firn restore monday.firn --data /var/lib/firn
  zstd -dc monday.firn.zst | firn restore - --data /var/lib/firn
  firn restore monday.firn --check
  firn restore snapshot.db --data /var/lib/etcd

Creates the first node of a new cluster from the output of 'firn backup' or of 'etcdctl snapshot
save', preserving values and revisions. The data directory must be missing or empty. The file is
verified while it is read.

Exit codes: 0 success, 1 failure (partial output removed), 2 usage error.)");
  const auto& path = command.Required("FILE", "Backup or etcd snapshot, or - for standard input");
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
    FIRN_TRY(Restore({.source = path,
                      .directory = check ? "" : directory,
                      .shows_progress = progress,
                      .signals = signals}));
    return kOk;
  });
}

}  // namespace firn::cli
