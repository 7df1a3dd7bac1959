// SPDX-License-Identifier: Apache-2.0
//
// The locks on database directories. Those of this process are noted, so that an opening which one
// of them refuses can say that this process holds it. Thread-safe.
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

// Makes the directory where that is wanted, and locks it for this opening. Null for a read-only
// one, which takes no lock. kNotFound; kBusy says whether this process holds the lock or another
// one; kIo, kNoSpace.
Result<std::shared_ptr<const FileLock>> LockDirectory(FileSystem& files,
                                                      const std::string& directory,
                                                      const Options& options);

// Whether anybody has locked the directory for writing. Changes nothing.
Result<bool> IsBeingWritten(FileSystem& files, const std::string& directory);

// Who has locked the directory: "another process", or handles of this one.
std::string DescribeHolder(const FileSystem* files, const std::string& directory);

// --- Directory listing.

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

// --- Original files.
//
// The files of a damaged database as a repair sees them: through this seam they can be read and
// nothing else, so nothing of them can change. Where the device refuses some bytes, those read as
// zeros and the rest as it is: the checksums tell which is which.

class OriginalFiles final : public FileSystem {
 public:
  explicit OriginalFiles(std::shared_ptr<FileSystem> files) : files_(std::move(files)) {}

  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override;
  Result<std::vector<std::string>> List(const std::string& directory) override {
    return files_->List(directory);
  }
  Result<bool> IsLocked(const std::string& path) override { return files_->IsLocked(path); }
  std::string WholeName(const std::string& directory) override {
    return files_->WholeName(directory);
  }
  Result<std::uint64_t> FreeBytes(const std::string& path) override {
    return files_->FreeBytes(path);
  }

  // All of these are kUnsupported.
  Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) override;
  Result<std::unique_ptr<SlottedFile>> OpenSlotted(const std::string& path) override;
  Result<std::unique_ptr<LogFile>> CreateLog(const std::string& path, std::uint64_t capacity,
                                             WalAppend way) override;
  Result<std::unique_ptr<LogFile>> RecycleLog(const std::string& from, const std::string& path,
                                              std::uint64_t capacity, WalAppend way) override;
  Result<void> Delete(const std::string& path) override;
  Result<void> Link(const std::string& from, const std::string& to) override;
  Result<void> CreateDirectory(const std::string& path) override;
  Result<void> DeleteDirectory(const std::string& path) override;
  Result<void> SyncDirectory(const std::string& path) override;
  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override;

 private:
  const std::shared_ptr<FileSystem> files_;
};

}  // namespace firn
