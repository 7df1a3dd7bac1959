// SPDX-License-Identifier: Apache-2.0
//
// Readable files, which may outnumber the available descriptors. Across all databases they use less
// than half of the process's limit, leaving the rest to the application. Beyond that, or when
// descriptors run out, the least recently used idle files are closed, and reopened by path on their
// next read. This is safe because a file is never unlinked or replaced while it has a ReadableFile.
#pragma once

#include <memory>
#include <string>

#include "env/file_system.h"

namespace firn::posix {

Result<std::unique_ptr<ReadableFile>> OpenReadableFile(const std::string& path);

// Closes some idle readable files, least recently used first. False when there was none to close.
// Thread-safe.
bool CloseIdleReadableFiles();

}  // namespace firn::posix
