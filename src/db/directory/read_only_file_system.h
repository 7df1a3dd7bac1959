// SPDX-License-Identifier: Apache-2.0
//
// A file system that refuses every change, for read-only opens and repair.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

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
