// SPDX-License-Identifier: Apache-2.0
//
// A base for layers that change only a few calls of another file system.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/file_system.h"

namespace firn {

class ForwardingFileSystem : public FileSystem {
 public:
  explicit ForwardingFileSystem(std::shared_ptr<FileSystem> base) : base_(std::move(base)) {}

  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override {
    return base_->OpenReadable(path);
  }
  Result<std::unique_ptr<ReadableFile>> OpenUncached(const std::string& path) override {
    return base_->OpenUncached(path);
  }
  Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) override {
    return base_->CreateAppendable(path);
  }
  Result<std::unique_ptr<SlottedFile>> OpenSlotted(const std::string& path) override {
    return base_->OpenSlotted(path);
  }
  Result<std::unique_ptr<LogFile>> CreateLog(const std::string& path, std::uint64_t capacity,
                                             WalAppend mode) override {
    return base_->CreateLog(path, capacity, mode);
  }
  Result<std::unique_ptr<LogFile>> RecycleLog(const std::string& from, const std::string& path,
                                              std::uint64_t capacity, WalAppend mode) override {
    return base_->RecycleLog(from, path, capacity, mode);
  }
  Result<void> Delete(const std::string& path) override { return base_->Delete(path); }
  Result<void> Link(const std::string& from, const std::string& to) override {
    return base_->Link(from, to);
  }
  Result<std::vector<std::string>> List(const std::string& directory) override {
    return base_->List(directory);
  }
  Result<void> CreateDirectory(const std::string& path) override {
    return base_->CreateDirectory(path);
  }
  Result<void> DeleteDirectory(const std::string& path) override {
    return base_->DeleteDirectory(path);
  }
  Result<void> SyncDirectory(const std::string& path) override {
    return base_->SyncDirectory(path);
  }
  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    return base_->Lock(path);
  }
  Result<bool> IsLocked(const std::string& path) override { return base_->IsLocked(path); }
  std::string CanonicalPath(const std::string& directory) override {
    return base_->CanonicalPath(directory);
  }
  Result<std::uint64_t> FreeBytes(const std::string& path) override {
    return base_->FreeBytes(path);
  }

 protected:
  FileSystem& base() const { return *base_; }

 private:
  const std::shared_ptr<FileSystem> base_;
};

}  // namespace firn
