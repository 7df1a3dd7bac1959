// SPDX-License-Identifier: Apache-2.0
//
// The files of a damaged database as a repair sees them: through this seam they can be read and
// nothing else, so nothing of them can change. Where the device refuses some bytes, those read as
// zeros and the rest as it is: the checksums tell which is which.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "env/file_system.h"

namespace firn {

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
