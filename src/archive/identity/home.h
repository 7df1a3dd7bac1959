// SPDX-License-Identifier: Apache-2.0
//
// Where a directory and its archive were when the directory last claimed that archive (I-A27).
//
// A copy has the same bytes as its original, so nothing inside the directory tells them apart. A
// changed path or inode does not either: a move, another mount point and another container change
// them too. What marks a copy is that the original still exists. So the directory notes its path,
// and a directory that finds another path in that note looks at what is there now.
//
// The note is only evidence. If it is absent or damaged, or the original is on another machine, the
// directory is not refused. A changed inode then only causes a warning.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "archive/stores/mount_mark.h"
#include "env/file_system.h"

namespace firn {

struct Home {
  std::string directory{};  // A canonical path.
  MountMark mount{};
  std::uint64_t inode = 0;  // The directory's inode, or 0 if it is unknown.
};

// In these functions, `directory` is a canonical path, and `url` is that of the archive.

// Returns an empty Home if the note is absent or damaged.
Home ReadHome(FileSystem& files, const std::string& directory, const std::string& url);
// Writes the note unless it is current. Requires the directory's lock.
Result<void> UpdateHome(FileSystem& files, const std::string& directory, const std::string& url);

struct OriginalDirectory {
  std::string path;
  bool is_open = false;
};

// Returns the directory from which this one was copied, if that still archives to `url`.
std::optional<OriginalDirectory> FindOriginal(FileSystem& files, const std::string& directory,
                                              const std::string& url);

// Returns the warning for a directory that has claimed `url` and seems to be a copy, or "". Call it
// before UpdateHome. A migration looks like a rehearsal, so neither can be refused.
std::string CopyWarning(FileSystem& files, const std::string& directory, const std::string& url);

}  // namespace firn
