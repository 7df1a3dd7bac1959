// SPDX-License-Identifier: Apache-2.0
//
// Checkpoints and backups for the packages. Their programs do not see the engine's events, so the
// warning about plaintext comes with the result.
#pragma once

#include <optional>
#include <string>

#include "base/check.h"
#include "db/backup.h"
#include "firn/database.h"

namespace firn {

struct LocalCopy {
  static Result<LocalCopy> Checkpoint(Database& database, const std::string& directory) {
    FIRN_TRY(database.Checkpoint(directory));
    return LocalCopy{directory, WarningForCopy(database, "the checkpoint")};
  }

  static Result<LocalCopy> Backup(Database& database, const std::string& folder) {
    FIRN_TRY_ASSIGN(const BackupInfo backup, database.Backup(folder));
    return LocalCopy{backup.directory, WarningForCopy(database, "the backup")};
  }

  std::string directory;
  std::optional<std::string> warning;
};

}  // namespace firn
