// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "db/version/manifest.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

// In a directory without SUPER: what an interrupted repair left.
inline constexpr std::string_view kUnfinishedRepairFileName = "UNFINISHED-REPAIR";

inline constexpr std::string_view kLockFileName = "LOCK";
// What happened, for people: the second one came before the first.
inline constexpr std::string_view kEventsFileName = "EVENTS.log";
inline constexpr std::string_view kOlderEventsFileName = "EVENTS.old.log";

// What the files in a database directory are, by their names.
struct DirectoryListing {
  std::vector<TableName> tables;
  std::vector<WalNumber> segments;
  std::vector<ManifestNumber> manifests;
  bool has_super = false;
  bool has_repair_mark = false;    // Says nothing beside a good SUPER.
  std::vector<std::string> notes;  // LOCK and what tells of the past: nothing depends on them.
};
Result<DirectoryListing> ListDirectory(FileSystem& files, const std::string& directory);

// Copies a file and syncs it; returns its bytes. Its name is the caller's to sync.
Result<std::uint64_t> CopyFile(FileSystem& from_files, const std::string& from,
                               FileSystem& to_files, const std::string& to);

// Of a copy of a database that failed. What cannot be deleted stays, and is in the way of the next.
void DeleteCopy(FileSystem& files, const std::string& directory);

}  // namespace firn
