// SPDX-License-Identifier: Apache-2.0
//
// Keeps a node's files private to their owner, even in a directory or an archive that is open
// (env/posix_creation.h). Cluster data includes secrets and password hashes.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <string>

#include "firn/result.h"

namespace firn::cli {

// Limits new files to 0600 and new directories to 0700. Returns the previous umask. Call it before
// starting threads.
mode_t KeepNewFilesPrivate();

// Recursively removes group and other permissions, and returns the number of entries changed. Skips
// hidden files, lost+found and the files of other users. Keeps group permissions if the directory
// is setgid, like Kubernetes volumes with an fsGroup. A missing directory is not an error. If an
// entry cannot be changed, processes the rest and then returns kIo.
Result<std::size_t> RestrictToOwner(const std::string& directory);

}  // namespace firn::cli
