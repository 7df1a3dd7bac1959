// SPDX-License-Identifier: Apache-2.0
//
// An ObjectStore in which each object is a file. A Put writes and syncs a draft in "~drafts", which
// no object name can reach, and then links it into place. A link never replaces a file, so that
// put-if-absent holds between processes and on NFS. The first Put of a store deletes the drafts of
// stores that have crashed.
//
// Once a store has written, it takes the loss of "~drafts" for an unmounted file system. Calls then
// fail with kIo, rather than report missing objects or write to the disk below the mount point.
// For a mount that is missing from the start, see mount_mark.h.
//
// Unlike a bucket, a directory cannot hold both "a" and "a/b". Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "env/file_system.h"
#include "firn/object_store.h"

namespace firn {

inline constexpr std::string_view kDraftsFolder = "~drafts";

// The Url() of the store in `directory`, which need not exist.
Result<std::string> DirectoryStoreUrl(const std::string& directory);

class DirectoryStore final : public ObjectStore {
 public:
  using Rename = std::function<Result<void>(const std::string& from, const std::string& to)>;

  // FileSystem cannot rename. Without `rename`, a Put that replaces an object deletes it first,
  // and is therefore not atomic.
  DirectoryStore(std::shared_ptr<FileSystem> files, std::string directory, Rename rename = {});
  ~DirectoryStore() override;
  DirectoryStore(const DirectoryStore&) = delete;
  DirectoryStore& operator=(const DirectoryStore&) = delete;

  Result<void> Put(std::string_view name, const ObjectContent& content,
                   Overwrite overwrite) override;
  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override;
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override;
  Result<void> Delete(std::string_view name) override;
  std::string Url() const override { return directory_; }

 private:
  Result<void> CheckMounted();
  Result<void> EnsureDirectory(const std::string& path);
  void ClaimDrafts();
  Result<void> Publish(const std::string& draft, const std::string& path, Overwrite overwrite);
  Error PutError(std::string_view name, const Error& cause);

  const std::shared_ptr<FileSystem> files_;
  const std::string directory_;
  const Rename rename_;
  const std::string drafts_;
  const std::string id_;  // Starts the names of this store's drafts, and names their lock.

  Mutex mutex_;
  std::set<std::string> durable_directories_ FIRN_GUARDED_BY(mutex_);
  bool claimed_drafts_ FIRN_GUARDED_BY(mutex_) = false;
  std::unique_ptr<FileLock> drafts_lock_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
