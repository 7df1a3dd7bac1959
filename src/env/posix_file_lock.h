// SPDX-License-Identifier: Apache-2.0
//
// Locks by which processes agree on who writes to a directory. Thread-safe.
#pragma once

#include <memory>
#include <string>

#include "env/file_system.h"

namespace firn::posix {

// As FileSystem::Lock, and as FileSystem::IsLocked.
Result<std::unique_ptr<FileLock>> LockFile(const std::string& path);
Result<bool> IsFileLocked(const std::string& path);

// Syncs the names in a directory. A failed sync is final, so if the process is out of descriptors,
// this syncs the whole file system through the descriptor of a lock in that directory.
Result<void> SyncNamesIn(const std::string& directory);

}  // namespace firn::posix
