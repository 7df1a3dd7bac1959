// SPDX-License-Identifier: Apache-2.0
#include "db/directory_lock.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/fork.h"
#include "base/mutex.h"
#include "db/directory_listing.h"
#include "db/version/manifest.h"

namespace firn {
namespace {

using Place = std::pair<const FileSystem*, std::string>;

struct Registry {
  Mutex mutex;
  std::map<Place, std::weak_ptr<const FileLock>> locks FIRN_GUARDED_BY(mutex);
};

// Databases may be closed after main has ended.
constinit OncePerProcess<Registry> the_registry;

}  // namespace

std::string DescribeHolder(const FileSystem* files, const std::string& directory) {
  Registry& registry = the_registry.Get();
  MutexLock guard(registry.mutex);
  const auto found = registry.locks.find({files, directory});
  return found == registry.locks.end() || found->second.expired()
             ? "another process"
             : "handles of this process (the database itself, iterators, snapshots, pinned values)";
}

namespace {

void NoteHeld(const FileSystem& files, const std::string& directory,
              const std::shared_ptr<const FileLock>& lock) {
  Registry& registry = the_registry.Get();
  MutexLock guard(registry.mutex);
  std::erase_if(registry.locks, [](const auto& entry) { return entry.second.expired(); });
  registry.locks[{&files, directory}] = lock;
}

// A lock of LOCK alone would be gone for others as soon as somebody deletes or replaces that file,
// which looks like a leftover. Nobody takes SUPER for one.
class DirectoryLock final : public FileLock {
 public:
  DirectoryLock(std::unique_ptr<FileLock> lock, std::unique_ptr<FileLock> super)
      : lock_(std::move(lock)), super_(std::move(super)) {}

 private:
  const std::unique_ptr<FileLock> lock_;
  const std::unique_ptr<FileLock> super_;
};

// Whether a database stands here, or is about to be made: then SUPER may be.
Result<bool> MayLockSuper(FileSystem& files, const std::string& directory, const Options& options) {
  if (files.OpenReadable(JoinPath(directory, kSuperFileName))) {
    return true;  // Without a look at all the tables.
  }
  FIRN_TRY_ASSIGN(const DirectoryListing listing, ListDirectory(files, directory));
  return listing.has_super ||
         (options.create_if_missing && listing.tables.empty() && listing.segments.empty());
}

// Makes it if that is wanted.
Result<void> RequireDirectory(FileSystem& files, const std::string& directory,
                              const Options& options) {
  const Result<std::vector<std::string>> names = files.List(directory);
  if (names && std::ranges::find(*names, "CURRENT") != names->end()) {
    return Error{ErrorCode::kAlreadyExists,
                 directory +
                     ": there is a database of LevelDB or RocksDB; 'firn import leveldb' makes one "
                     "of Firn of the former"};
  }
  if (names || names.error().code != ErrorCode::kNotFound) {
    return names ? Result<void>() : names.error();
  }
  return options.create_if_missing && !options.read_only
             ? files.CreateDirectory(directory)
             : Error{ErrorCode::kNotFound, directory + ": no such database"};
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
  NoteHeld(files, directory, whole);
  return whole;
}

}  // namespace

Result<bool> IsBeingWritten(FileSystem& files, const std::string& directory) {
  FIRN_TRY_ASSIGN(const bool is_locked, files.IsLocked(JoinPath(directory, kLockFileName)));
  return is_locked ? Result<bool>(true) : files.IsLocked(JoinPath(directory, kSuperFileName));
}

Result<std::shared_ptr<const FileLock>> LockDirectory(FileSystem& files,
                                                      const std::string& directory,
                                                      const Options& options) {
  // Where there is a SUPER, there is a directory: all of its names take long to list.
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
