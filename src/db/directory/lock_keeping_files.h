// SPDX-License-Identifier: Apache-2.0
//
// Keeps one lock between steps that each take and release it, so that no other process gets it in
// between. The steps must not overlap. Thread-safe.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "env/forwarding_file_system.h"

namespace firn {

class LockKeepingFiles final : public ForwardingFileSystem {
 public:
  LockKeepingFiles(std::shared_ptr<FileSystem> files, std::string lock_path)
      : ForwardingFileSystem(std::move(files)), kept_path_(std::move(lock_path)) {}

  using ForwardingFileSystem::base;

  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    MutexLock lock(mutex_);
    if (path != kept_path_) {
      return base().Lock(path);
    }
    if (kept_ == nullptr) {
      FIRN_TRY_ASSIGN(kept_, base().Lock(path));
    }
    auto share = std::make_unique<Share>();
    share->lock = kept_;
    return std::unique_ptr<FileLock>(std::move(share));
  }

  // Leaves the lock to the step that holds it now, if there is one.
  void StopKeeping() {
    MutexLock lock(mutex_);
    kept_path_.clear();
    kept_.reset();
  }

 private:
  struct Share final : FileLock {
    std::shared_ptr<FileLock> lock;
  };

  Mutex mutex_;
  std::string kept_path_ FIRN_GUARDED_BY(mutex_);
  std::shared_ptr<FileLock> kept_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
