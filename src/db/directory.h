// SPDX-License-Identifier: Apache-2.0
//
// Helpers for database directories: locking, listing, copying, and read-only access for repair.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "db/version/manifest.h"
#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// --- Directory lock.
//
// The process tracks its own locks, so that a failed open can name the holder. Thread-safe.

// Creates the directory if requested, and locks it. Returns null for a read-only open, which takes
// no lock. Fails with kNotFound, kIo, kNoSpace, or kBusy, which says whether this process holds the
// lock.
Result<std::shared_ptr<const FileLock>> LockDirectory(FileSystem& files,
                                                      const std::string& directory,
                                                      const Options& options);

// Whether a writer has locked the directory. Has no side effects.
Result<bool> IsBeingWritten(FileSystem& files, const std::string& directory);

// Describes the lock holder: "another process", or handles of this one.
std::string DescribeHolder(const FileSystem* files, const std::string& directory);

// --- Directory listing.

// Marks a directory without SUPER as left by an interrupted repair.
inline constexpr std::string_view kUnfinishedRepairFileName = "UNFINISHED-REPAIR";

inline constexpr std::string_view kLockFileName = "LOCK";
// The current and previous human-readable event logs.
inline constexpr std::string_view kEventsFileName = "EVENTS.log";
inline constexpr std::string_view kOlderEventsFileName = "EVENTS.old.log";
// How far the scrub has come.
inline constexpr std::string_view kScrubFileName = "SCRUB";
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
  std::vector<std::string> notes;  // LOCK, event logs and others on which no data depends.
};
Result<DirectoryListing> ListDirectory(FileSystem& files, const std::string& directory);

// Copies and syncs a file, and returns its size. The caller syncs the directory.
Result<std::uint64_t> CopyFile(FileSystem& from_files, const std::string& from,
                               FileSystem& to_files, const std::string& to);

// Cleans up after a failed database copy. Files that cannot be deleted will block a retry.
void DeleteCopy(FileSystem& files, const std::string& directory);

// --- Read-only files.

// Rejects every change to the underlying file system. Subclasses decide how files are read.
class ReadOnlyFileSystem : public FileSystem {
 public:
  explicit ReadOnlyFileSystem(std::shared_ptr<FileSystem> files) : files_(std::move(files)) {}

  Result<std::vector<std::string>> List(const std::string& directory) override {
    return files_->List(directory);
  }
  Result<bool> IsLocked(const std::string& path) override { return files_->IsLocked(path); }
  std::string CanonicalPath(const std::string& directory) override {
    return files_->CanonicalPath(directory);
  }
  Result<std::uint64_t> FreeBytes(const std::string& path) override {
    return files_->FreeBytes(path);
  }

  // All of these are kUnsupported.
  Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) override {
    return Refuse(path);
  }
  Result<std::unique_ptr<SlottedFile>> OpenSlotted(const std::string& path) override {
    return Refuse(path);
  }
  Result<std::unique_ptr<LogFile>> CreateLog(const std::string& path, std::uint64_t,
                                             WalAppend) override {
    return Refuse(path);
  }
  Result<std::unique_ptr<LogFile>> RecycleLog(const std::string& path, const std::string&,
                                              std::uint64_t, WalAppend) override {
    return Refuse(path);
  }
  Result<void> Delete(const std::string& path) override { return Refuse(path); }
  Result<void> Link(const std::string& path, const std::string&) override { return Refuse(path); }
  Result<void> CreateDirectory(const std::string& path) override { return Refuse(path); }
  Result<void> DeleteDirectory(const std::string& path) override { return Refuse(path); }
  Result<void> SyncDirectory(const std::string& path) override { return Refuse(path); }
  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override { return Refuse(path); }

 protected:
  FileSystem& base() const { return *files_; }

 private:
  static Error Refuse(const std::string& path) {
    return {ErrorCode::kUnsupported, path + ": cannot modify a database that is open read-only"};
  }

  const std::shared_ptr<FileSystem> files_;
};

// Reads a damaged database. Unreadable sectors read as zeros, which checksums then detect.
class OriginalFiles final : public ReadOnlyFileSystem {
 public:
  using ReadOnlyFileSystem::ReadOnlyFileSystem;
  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override;
};

}  // namespace firn
