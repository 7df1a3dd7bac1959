// SPDX-License-Identifier: Apache-2.0
//
// The files of a database directory.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/version/table_meta.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

// Marks a directory without SUPER as left by an interrupted repair.
inline constexpr std::string_view kUnfinishedRepairFileName = "UNFINISHED-REPAIR";

inline constexpr std::string_view kLockFileName = "LOCK";
// The current and previous human-readable event logs.
inline constexpr std::string_view kEventsFileName = "EVENTS.log";
inline constexpr std::string_view kOlderEventsFileName = "EVENTS.old.log";
// How far the scrub has come.
inline constexpr std::string_view kScrubFileName = "SCRUB";
// Starts the names of the archive's local files (docs/internals/format/archive.md).
inline constexpr std::string_view kArchiveFilePrefix = "ARCHIVE-";
// Followed by the name of a cold table.
inline constexpr std::string_view kTailFilePrefix = "ARCHIVE-TAIL-";
// The numbered files of the SpaceReserve.
inline constexpr std::string_view kReserveFilePrefix = "RESERVE-";
inline bool IsReserveFileName(std::string_view name) {
  return name.starts_with(kReserveFilePrefix) && name.size() > kReserveFilePrefix.size() &&
         name.find_first_not_of("0123456789", kReserveFilePrefix.size()) == std::string_view::npos;
}

// The files in a database directory, classified by name.
struct DirectoryListing {
  std::vector<TableName> tables;
  std::vector<WalNumber> segments;
  std::vector<ManifestNumber> manifests;
  bool has_super = false;
  bool has_repair_mark = false;    // Ignored if SUPER is valid.
  bool has_leveldb_guard = false;  // Possibly incomplete (leveldb_guard.h).
  bool has_archive = false;
  std::vector<std::string> notes;  // LOCK, event logs and others on which no data depends.
};
Result<DirectoryListing> ListDirectory(FileSystem& files, const std::string& directory);
// The size of all log segments. Skips those that cannot be opened.
std::uint64_t LogBytesIn(FileSystem& files, const std::string& directory);

inline constexpr std::size_t kCopyBufferBytes = std::size_t{1} << 20;
// Copies and syncs a file, and returns its size. The caller syncs the directory.
Result<std::uint64_t> CopyFile(FileSystem& from_files, const std::string& from,
                               FileSystem& to_files, const std::string& to);
Result<std::uint64_t> CopyFile(const ReadableFile& source, FileSystem& to_files,
                               const std::string& to);

// Cleans up after a failed database copy. Files that cannot be deleted will block a retry.
void DeleteCopy(FileSystem& files, const std::string& directory);

}  // namespace firn
