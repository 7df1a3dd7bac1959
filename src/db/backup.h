// SPDX-License-Identifier: Apache-2.0
//
// Makes and restores backups. A backup can be on any file system. It is a complete database, and
// hard-links unchanged tables from the previous backup.
#pragma once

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

// Returns the path of the newest backup in a folder of Database::Backup, or kNotFound. Skips those
// that are still running or were killed, but not a damaged one.
Result<std::string> FindNewestBackup(FileSystem& files, const std::string& folder);

// Like Database::Restore, in the given environment.
Result<void> RestoreBackup(FileSystem& files, Scheduler& scheduler, const std::string& backup,
                           const std::string& directory);

}  // namespace firn
