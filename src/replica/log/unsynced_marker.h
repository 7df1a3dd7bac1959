// SPDX-License-Identifier: Apache-2.0
//
// A node at process durability keeps an empty file UNSYNCED-<boot id>, naming the boot whose page
// cache may hold unsynced writes. Within that boot it has no effect, since a process crash loses
// nothing. After a reboot, acknowledged entries may be gone, and the node's vote could undo a
// commit, so it starts in doubt (I-R20).
//
// It is removed once everything is synced: by a clean stop, or a start at disk durability.
//
// At any durability, BOOT-<boot id> beside the log names the boot in which the log was last opened.
// Within that boot, the marker of every finished sync is still in the log.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

inline constexpr std::string_view kUnsyncedMarkPrefix = "UNSYNCED-";

// Returns the marked boot ids: at most one, or two after an interrupted start.
Result<std::vector<std::string>> ReadUnsyncedMarks(FileSystem& files, const std::string& directory);
// Marks this boot, unless `boot_id` is empty, and unmarks all others. Durable once it returns.
Result<void> MarkUnsynced(FileSystem& files, const std::string& directory,
                          const std::string& boot_id);

// False if that is unknown.
Result<bool> IsLogOfThisBoot(FileSystem& files, const std::string& log_directory,
                             const std::string& boot_id);
// Call once the log has dropped its torn tail. Does without the mark on a full disk.
Result<void> MarkBootOfLog(FileSystem& files, const std::string& log_directory,
                           const std::string& boot_id);

}  // namespace firn
