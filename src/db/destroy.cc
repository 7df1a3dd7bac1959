// SPDX-License-Identifier: Apache-2.0
//
// Deletes a database, and nothing that is not of it.
#include <string>
#include <vector>

#include "base/check.h"
#include "db/directory_listing.h"
#include "db/directory_lock.h"
#include "db/version/manifest.h"
#include "env/posix_file_system.h"
#include "firn/database.h"
#include "wal/log.h"

namespace firn {

// SUPER goes last: until then the rest can be deleted by another call.
Result<void> Database::Destroy(const std::string& directory) {
  const std::shared_ptr<FileSystem> files = PosixFileSystem();
  const std::string path = files->WholeName(directory);
  FIRN_TRY_ASSIGN(DirectoryListing listing, ListDirectory(*files, path));
  if (!listing.has_super) {
    return Error{ErrorCode::kNotFound, path + ": no database in it"};
  }
  FIRN_TRY_ASSIGN(const auto lock, LockDirectory(*files, path, {.create_if_missing = false}));
  FIRN_TRY_ASSIGN(listing, ListDirectory(*files, path));  // Locking may have created LOCK.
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
  names.emplace_back(kSuperFileName);
  for (const std::string& name : names) {
    FIRN_TRY(files->Delete(JoinPath(path, name)));
  }
  FIRN_TRY_ASSIGN(const std::vector<std::string> left, files->List(path));
  return left.empty() ? files->DeleteDirectory(path) : files->SyncDirectory(path);
}

}  // namespace firn
