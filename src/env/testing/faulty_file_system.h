// SPDX-License-Identifier: Apache-2.0
//
// A fault-injecting wrapper around another file system. Tests can inject faults ("the third sync of
// a .wal file"), set a quota or an open file limit, observe every operation, and use the counters
// to assert that a fault fired.
//
// Thread-safe. The hook runs before each operation, on the calling thread, with no lock held.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "env/file_system.h"
#include "env/testing/simulated_page_cache.h"

namespace firn {

enum class OperationKind : std::uint8_t {
  kOpen,      // OpenReadable, and OpenSlotted.
  kCreate,    // CreateAppendable, CreateDirectory.
  kAllocate,  // CreateLog and RecycleLog.
  kRead,      // Reads and sizes.
  kWrite,     // Append and SlottedFile::Write.
  kLend,      // LogFile::Lend.
  kCommit,    // LogFile::Commit.
  kSync,      // Sync on any kind of file.
  kClose,     // AppendableFile::Close.
  kSyncDirectory,
  kDelete,  // Files and directories.
  kLink,
  kRename,  // RecycleLog, before kAllocate.
  kList,
  kLock,
};
inline constexpr std::size_t kOperationKinds = 15;

std::string_view Name(OperationKind kind);

struct Operation {
  OperationKind kind;
  std::string path;
};

struct Fault {
  OperationKind kind;
  std::string name_part{};  // Matches file names that contain it; empty matches all.
  std::uint64_t nth = 1;    // The nth matching operation from now fails.
  bool for_ever = false;    // If set, all later matches fail too.
  ErrorCode code = ErrorCode::kIo;
  bool half_done = false;  // A failing kWrite writes the first half of its bytes.
  // A failing kSync marks the unsynced bytes clean, as Linux does: the next sync succeeds and does
  // not write them. Requires a MemoryFileSystem as the base.
  bool drops_unsynced = false;
};

struct FaultInjector;

class FaultyFileSystem final : public FileSystem {
 public:
  explicit FaultyFileSystem(std::shared_ptr<FileSystem> base);

  void Plant(Fault fault);
  void ClearFaults();
  // Limits the bytes appended and allocated, minus deleted files. Beyond the quota, operations
  // return kNoSpace until it is raised or removed. FreeBytes reports the remainder.
  void SetQuota(std::optional<std::uint64_t> bytes);
  // Sets the quota to the bytes in use plus `bytes`, like another program that takes the rest.
  // Files below `directory` that this object did not write count from now on.
  void LeaveFree(const std::string& directory, std::uint64_t bytes);
  // Limits the number of open files. Further opens return kNoSpace.
  void SetOpenLimit(std::optional<std::size_t> files);
  void SetHook(std::function<void(const Operation&)> hook);

  std::uint64_t Count(OperationKind kind) const;  // Operations so far, failed ones included.
  std::uint64_t faults_hit() const;               // Planted faults, quota and open limit.
  std::uint64_t open_files() const;
  std::uint64_t bytes_read() const;
  std::uint64_t bytes_appended() const;  // To tables and manifests; logs are not appended to.
  // Decides whether TryRead succeeds. While a hook or a read fault is set it never does, so that
  // they see every read.
  SimulatedPageCache& page_cache();

  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override;
  Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) override;
  Result<std::unique_ptr<SlottedFile>> OpenSlotted(const std::string& path) override;
  Result<std::unique_ptr<LogFile>> CreateLog(const std::string& path, std::uint64_t capacity,
                                             WalAppend mode) override;
  Result<std::unique_ptr<LogFile>> RecycleLog(const std::string& from, const std::string& path,
                                              std::uint64_t capacity, WalAppend mode) override;
  Result<void> Delete(const std::string& path) override;
  Result<void> Link(const std::string& from, const std::string& to) override;
  Result<std::vector<std::string>> List(const std::string& directory) override;
  Result<void> CreateDirectory(const std::string& path) override;
  Result<void> DeleteDirectory(const std::string& path) override;
  Result<void> SyncDirectory(const std::string& path) override;
  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override;
  Result<bool> IsLocked(const std::string& path) override { return base_->IsLocked(path); }
  std::string CanonicalPath(const std::string& directory) override {
    return base_->CanonicalPath(directory);
  }
  Result<std::uint64_t> FreeBytes(const std::string& path) override;

 private:
  const std::shared_ptr<FileSystem> base_;
  const std::shared_ptr<FaultInjector>
      injector_;  // Shared with the handles, which may outlive this.
};

}  // namespace firn
