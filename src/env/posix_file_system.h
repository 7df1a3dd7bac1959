// SPDX-License-Identifier: Apache-2.0
//
// Access to the host: its file system and boot ID. Thread-safe.
#pragma once

#include <memory>
#include <string>

#include "env/file_system.h"

namespace firn {

// Returns the process-wide instance. It may close the descriptors of idle readable files
// (posix_readable_file.h).
std::shared_ptr<FileSystem> PosixFileSystem();

// Returns an ID that is unique to this boot (see random(4)), or an empty string if unavailable. An
// unchanged ID means that the page cache has survived.
std::string BootId();

}  // namespace firn
