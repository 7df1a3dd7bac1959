// SPDX-License-Identifier: Apache-2.0
//
// Keeps files private to their owner. Cluster data includes every key, plus secrets and password
// hashes, so only its owner may read it, regardless of the shell's umask. This does not apply to
// embedded databases, which are often shared with other users on purpose.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <string>

#include "firn/result.h"

namespace firn::cli {

// Limits new files to 0600 and new directories to 0700. Returns the previous umask. Call it before
// starting threads.
mode_t KeepNewFilesPrivate();

// The same, but only if `directory` is itself inaccessible to other users.
void KeepNewFilesAsPrivateAs(const std::string& directory);

// Recursively removes group and other permissions, and returns the number of entries changed. Skips
// hidden files, lost+found and the files of other users. Keeps group permissions if the directory
// is setgid, like Kubernetes volumes with an fsGroup. A missing directory is not an error. If an
// entry cannot be changed, processes the rest and then returns kIo.
Result<std::size_t> RestrictToOwner(const std::string& directory);

}  // namespace firn::cli
