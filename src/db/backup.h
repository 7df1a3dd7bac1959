// SPDX-License-Identifier: Apache-2.0
//
// Makes and restores backups. A backup can be on any file system. It is a complete database, and
// hard-links unchanged tables from the previous backup.
#pragma once

#include <optional>
#include <string>

#include "env/file_system.h"
#include "env/scheduler.h"
#include "firn/database.h"
#include "firn/result.h"

namespace firn {

struct EngineState;
class Version;

// See Database::Backup.
Result<BackupInfo> MakeBackup(const EngineState& state, const Version& version,
                              const std::string& folder);

// Returns the warning that a checkpoint or backup, which `copy` names, needs if the database has an
// archive key. The engine reports it as an event, and the packages in their language's way. The
// database must be embedded.
std::optional<std::string> WarningForCopy(const EngineState& state, const std::string& copy);
std::optional<std::string> WarningForCopy(const Database& database, const std::string& copy);

// Returns the path of the newest backup in a folder of Database::Backup, or kNotFound. Skips those
// that are still running or were killed, but not a damaged one.
Result<std::string> FindNewestBackup(FileSystem& files, const std::string& folder);

// Like Database::Restore, in the given environment.
Result<void> RestoreBackup(FileSystem& files, Scheduler& scheduler, const std::string& backup,
                           const std::string& directory);

}  // namespace firn
