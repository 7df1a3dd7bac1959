// SPDX-License-Identifier: Apache-2.0
//
// Deletes a database.
#include <algorithm>
#include <string>
#include <vector>

#include "base/check.h"
#include "db/directory/directory.h"
#include "db/directory/directory_format.h"
#include "db/directory/directory_lock.h"
#include "db/directory/leveldb_guard.h"
#include "db/directory/location.h"
#include "db/version/manifest.h"
#include "db/version/superblock.h"
#include "env/posix_file_system.h"
#include "firn/database.h"
#include "wal/wal_file_name.h"

namespace firn {

// Deletes only the database's own files. SUPER goes last, so that a failed call can be retried.
Result<void> Database::Destroy(const std::string& directory) {
  // Callers take kNotFound to mean that the data is gone.
  if (const auto usable = CheckDatabaseLocation(directory, /*may_create=*/false); !usable) {
    const char* const advice =
        IsClusterUrl(directory)
            ? "; to empty a cluster, open it, drop its keyspaces and delete its keys"
            : "";
    return Error{ErrorCode::kInvalidArgument, usable.error().context + advice};
  }
  const std::shared_ptr<FileSystem> files = PosixFileSystem();
  const std::string path = files->CanonicalPath(directory);
  FIRN_TRY_ASSIGN(const std::vector<std::string> found, files->List(path));
  const bool is_marked = std::ranges::count(found, kSuperFileName) > 0 ||
                         std::ranges::count(found, kGuardDirectoryName) > 0;
  if (!is_marked || FormatOf(*files, path, found) != DirectoryFormat::kFirn) {
    return Error{ErrorCode::kNotFound, path + ": no database found"};
  }
  FIRN_TRY_ASSIGN(const auto lock, LockDirectory(*files, path, {.create_if_missing = false}));
  FIRN_TRY(RemoveLevelDBGuard(*files, path));
  FIRN_TRY_ASSIGN(const DirectoryListing listing, ListDirectory(*files, path));
  std::vector<std::string> names;
  names.reserve(listing.tables.size() + listing.segments.size() + listing.manifests.size());
  for (const TableName& table : listing.tables) {
    names.push_back(Describe(table));
  }
  for (const WalNumber segment : listing.segments) {
    names.push_back(WalFileName(segment));
  }
  for (const ManifestNumber manifest : listing.manifests) {
    names.push_back(ManifestFileName(manifest));
  }
  names.insert(names.end(), listing.notes.begin(), listing.notes.end());
  if (listing.has_super) {
    names.emplace_back(kSuperFileName);
  }
  for (const std::string& name : names) {
    FIRN_TRY(files->Delete(JoinPath(path, name)));
  }
  FIRN_TRY_ASSIGN(const std::vector<std::string> left, files->List(path));
  return left.empty() ? files->DeleteDirectory(path) : files->SyncDirectory(path);
}

}  // namespace firn
