// SPDX-License-Identifier: Apache-2.0
//
// Restores backups. Engine::Backup makes them.
#pragma once

#include <string>

#include "env/file_system.h"
#include "env/scheduler.h"
#include "firn/result.h"

namespace firn {

// Like Database::Restore, in the given environment.
Result<void> RestoreBackup(FileSystem& files, Scheduler& scheduler, const std::string& backup,
                           const std::string& directory);

}  // namespace firn
