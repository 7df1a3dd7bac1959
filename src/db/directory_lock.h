// SPDX-License-Identifier: Apache-2.0
//
// The locks on database directories. Those of this process are noted, so that an opening which one
// of them refuses can say that this process holds it. Thread-safe.
#pragma once

#include <memory>
#include <string>

#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// Makes the directory where that is wanted, and locks it for this opening. Null for a read-only
// one, which takes no lock. kNotFound; kBusy says whether this process holds the lock or another
// one; kIo, kNoSpace.
Result<std::shared_ptr<const FileLock>> LockDirectory(FileSystem& files,
                                                      const std::string& directory,
                                                      const Options& options);

// Whether anybody has locked the directory for writing. Changes nothing.
Result<bool> IsBeingWritten(FileSystem& files, const std::string& directory);

// Who has locked the directory: "another process", or handles of this one.
std::string DescribeHolder(const FileSystem* files, const std::string& directory);

}  // namespace firn
