// SPDX-License-Identifier: Apache-2.0
#include "db/directory/directory_lock.h"

#include <map>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/fork.h"
#include "base/mutex.h"
#include "db/directory/directory.h"
#include "db/directory/directory_format.h"
#include "db/directory/lock_keeping_files.h"
#include "db/version/superblock.h"

namespace firn {

namespace {

using Place = std::pair<const FileSystem*, std::string>;

// Each open has a LockKeepingFiles of its own, so the place is in the file system below that.
Place LockPlaceOf(const FileSystem* files, const std::string& directory) {
  const auto* const keeping = dynamic_cast<const LockKeepingFiles*>(files);
  return {keeping != nullptr ? &keeping->base() : files, directory};
}

struct Registry {
  Mutex mutex;
  std::map<Place, std::weak_ptr<const FileLock>> locks FIRN_GUARDED_BY(mutex);
};

// Databases may be closed after main has ended.
constinit OncePerProcess<Registry> the_registry;

// Locks SUPER as well. LOCK looks like a leftover, and deleting or replacing it would defeat the
// lock.
class DirectoryLock final : public FileLock {
 public:
  DirectoryLock(std::unique_ptr<FileLock> lock, std::unique_ptr<FileLock> super)
      : lock_(std::move(lock)), super_(std::move(super)) {}

 private:
  const std::unique_ptr<FileLock> lock_;
  const std::unique_ptr<FileLock> super_;
};

// SUPER may be locked if a database exists here or is about to be created.
Result<bool> MayLockSuper(FileSystem& files, const std::string& directory, const Options& options) {
  if (files.OpenReadable(JoinPath(directory, kSuperFileName))) {
    return true;  // Avoids listing all tables.
  }
  FIRN_TRY_ASSIGN(const DirectoryListing listing, ListDirectory(files, directory));
  return listing.has_super ||
         (options.create_if_missing && listing.tables.empty() && listing.segments.empty());
}

// Creates the directory if the options allow it. Fails unless a LOCK file belongs there.
Result<void> RequireDirectory(FileSystem& files, const std::string& directory,
                              const Options& options) {
  const bool may_create = options.create_if_missing && !options.read_only;
  const Result<std::vector<std::string>> names = files.List(directory);
  if (!names) {
    if (names.error().code != ErrorCode::kNotFound) {
      return names.error();
    }
    return may_create ? files.CreateDirectory(directory)
                      : Error{ErrorCode::kNotFound, directory + ": no such database"};
  }
  const DirectoryFormat format = FormatOf(files, directory, *names);
  if (format == DirectoryFormat::kLevelDB || format == DirectoryFormat::kRocksDB) {
    return Error{ErrorCode::kAlreadyExists, directory +
                                                ": contains a LevelDB or RocksDB database; run "
                                                "'firn import leveldb' to migrate from LevelDB"};
  }
  if (format == DirectoryFormat::kNone && !may_create) {
    return Error{ErrorCode::kNotFound, directory + ": no database found"};
  }
  return {};
}

Result<std::shared_ptr<const FileLock>> LockForWriting(FileSystem& files,
                                                       const std::string& directory,
                                                       const Options& options) {
  FIRN_TRY_ASSIGN(std::unique_ptr<FileLock> lock, files.Lock(JoinPath(directory, kLockFileName)));
  std::unique_ptr<FileLock> super;
  FIRN_TRY_ASSIGN(const bool has_super, MayLockSuper(files, directory, options));
  if (has_super) {
    FIRN_TRY_ASSIGN(super, files.Lock(JoinPath(directory, kSuperFileName)));
  }
  std::shared_ptr<const FileLock> whole =
      std::make_shared<DirectoryLock>(std::move(lock), std::move(super));
  Registry& registry = the_registry.Get();
  MutexLock guard(registry.mutex);
  std::erase_if(registry.locks, [](const auto& entry) { return entry.second.expired(); });
  registry.locks[LockPlaceOf(&files, directory)] = whole;
  return whole;
}

}  // namespace

std::string DescribeHolder(const FileSystem* files, const std::string& directory) {
  Registry& registry = the_registry.Get();
  MutexLock guard(registry.mutex);
  const auto found = registry.locks.find(LockPlaceOf(files, directory));
  return found == registry.locks.end() || found->second.expired()
             ? "another process"
             : "handles of this process (the database itself, iterators, snapshots, pinned values, "
               "unfinished bulk loads)";
}

Result<bool> IsBeingWritten(FileSystem& files, const std::string& directory) {
  FIRN_TRY_ASSIGN(const bool is_locked, files.IsLocked(JoinPath(directory, kLockFileName)));
  return is_locked ? Result<bool>(true) : files.IsLocked(JoinPath(directory, kSuperFileName));
}

Result<std::shared_ptr<const FileLock>> LockDirectory(FileSystem& files,
                                                      const std::string& directory,
                                                      const Options& options) {
  // If SUPER exists, so does the directory. This avoids a slow listing.
  if (!files.OpenReadable(JoinPath(directory, kSuperFileName))) {
    FIRN_TRY(RequireDirectory(files, directory, options));
  }
  if (options.read_only) {
    return std::shared_ptr<const FileLock>();
  }
  auto locked = LockForWriting(files, directory, options);
  if (!locked && locked.error().code == ErrorCode::kBusy) {
    return Error{ErrorCode::kBusy,
                 directory + "/LOCK: held by " + DescribeHolder(&files, directory)};
  }
  return locked;
}

}  // namespace firn
