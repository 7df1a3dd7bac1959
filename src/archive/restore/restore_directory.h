// SPDX-License-Identifier: Apache-2.0
//
// The directory that a restore fills. The database is built in the subdirectory RESTORING and then
// linked into place, SUPER last. So an interrupted restore leaves no database, and the next one
// cleans up. Not thread-safe.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "env/file_system.h"

namespace firn {

class RestoreDirectory {
 public:
  static constexpr std::string_view kStagingName = "RESTORING";

  RestoreDirectory(FileSystem& files, std::string path);
  ~RestoreDirectory();  // Removes all that it has created, unless Publish has succeeded.
  RestoreDirectory(const RestoreDirectory&) = delete;
  RestoreDirectory& operator=(const RestoreDirectory&) = delete;

  // kAlreadyExists unless the directory is new, empty or left by an interrupted restore.
  Result<void> Prepare();
  const std::string& staging() const { return staging_; }
  Result<void> Publish();
  // Empties a restored directory that has been opened and closed, but has no writes of its own.
  Result<void> Discard();

  // A crash may leave the subdirectory beside a complete database, whose lock the caller holds.
  static void DeleteStaging(FileSystem& files, const std::string& path);

 private:
  Result<void> CheckUnused() const;
  Result<void> DeleteOwnFiles();

  FileSystem& files_;
  const std::string path_;
  const std::string staging_;
  std::unique_ptr<FileLock> lock_;
  bool is_created_ = false;
  bool is_unfinished_ = false;
};

}  // namespace firn
