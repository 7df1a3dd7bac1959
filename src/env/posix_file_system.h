// SPDX-License-Identifier: Apache-2.0
//
// Access to the host: its file system and boot ID. Thread-safe.
#pragma once

#include <sys/types.h>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

// Returns the process-wide instance. It may close the descriptors of idle readable files
// (posix_readable_file.cc).
std::shared_ptr<FileSystem> PosixFileSystem();

// Atomically replaces a small file: readers see either the old content or the new.
// Durable on return. Without `mode`, only the owner can read it. With it, the content is never
// exposed to anyone whom it excludes. Fails with kIo or kNoSpace.
Result<void> ReplaceFile(const std::string& path, std::string_view content,
                         std::optional<mode_t> mode = std::nullopt);

}  // namespace firn

namespace firn::posix {

// The files behind PosixFileSystem.
Result<std::unique_ptr<LogFile>> CreateLogFile(const std::string& path, std::uint64_t capacity,
                                               WalAppend mode);
Result<std::unique_ptr<LogFile>> RecycleLogFile(const std::string& from, const std::string& path,
                                                std::uint64_t capacity, WalAppend mode);

Result<std::unique_ptr<ReadableFile>> OpenReadableFile(const std::string& path);
Result<std::unique_ptr<ReadableFile>> OpenDirectFile(const std::string& path);

// Closes some idle readable files, least recently used first. False when there was none to close.
// Thread-safe.
bool CloseIdleReadableFiles();

}  // namespace firn::posix
