// SPDX-License-Identifier: Apache-2.0
//
// Locks a database directory. The process tracks its own locks, so that a failed open can name the
// holder. Thread-safe.
#pragma once

#include <memory>
#include <string>

#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// Creates the directory if requested, and locks it. Returns null for a read-only open, which takes
// no lock. Fails with kNotFound, kIo, kNoSpace, or kBusy, which says whether this process holds the
// lock.
Result<std::shared_ptr<const FileLock>> LockDirectory(FileSystem& files,
                                                      const std::string& directory,
                                                      const Options& options);

// Whether a writer has locked the directory. Has no side effects.
Result<bool> IsBeingWritten(FileSystem& files, const std::string& directory);

// Describes the lock holder: "another process", or handles of this one.
std::string DescribeHolder(const FileSystem* files, const std::string& directory);

}  // namespace firn
