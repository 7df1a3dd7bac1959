// SPDX-License-Identifier: Apache-2.0
//
// The file system for in-memory databases. Each instance has its own namespace. It does not support
// logs, since nothing survives a crash.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "env/file_system.h"

namespace firn {

// Thread-safe.
class VolatileFileSystem final : public FileSystem {
 public:
  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override;
  Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) override;
  Result<std::unique_ptr<SlottedFile>> OpenSlotted(const std::string& path) override;
  Result<std::unique_ptr<LogFile>> CreateLog(const std::string& path, std::uint64_t capacity,
                                             WalAppend way) override;
  Result<std::unique_ptr<LogFile>> RecycleLog(const std::string& from, const std::string& path,
                                              std::uint64_t capacity, WalAppend way) override;
  Result<void> Delete(const std::string& path) override;
  Result<void> Link(const std::string& from, const std::string& to) override;
  Result<std::vector<std::string>> List(const std::string& directory) override;
  Result<void> CreateDirectory(const std::string& path) override;
  Result<void> DeleteDirectory(const std::string& path) override;
  Result<void> SyncDirectory(const std::string& path) override;
  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override;
  Result<bool> IsLocked(const std::string& path) override;
  Result<std::uint64_t> FreeBytes(const std::string& path) override;

 private:
  class Content;
  class Reader;
  class Writer;
  class Slots;
  using ContentPointer = std::shared_ptr<Content>;

  Result<ContentPointer> Create(const std::string& path);

  Mutex mutex_;
  std::map<std::string, ContentPointer> files_ FIRN_GUARDED_BY(mutex_);
  std::set<std::string> directories_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
