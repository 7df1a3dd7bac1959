// SPDX-License-Identifier: Apache-2.0
//
// The in-memory file system. Each instance has its own namespace. In-memory databases use it
// directly and need no logs. For tests, testing/memory_file_system.h adds logs and crashes.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "env/file_system.h"

namespace firn {

// A sparse file, stored in chunks that never move as it grows. Callers must hold mutex().
class VolatileFile {
 public:
  VolatileFile(std::shared_ptr<Mutex> mutex, unsigned log2_chunk_bytes)
      : mutex_(std::move(mutex)), log2_chunk_bytes_(log2_chunk_bytes) {}
  virtual ~VolatileFile() = default;

  Mutex& mutex() const { return *mutex_; }
  std::uint64_t size() const { return size_; }

  // These implement the methods of the same name in file_system.h.
  std::size_t Read(std::uint64_t offset, std::span<char> out) const;
  virtual std::uint64_t NextData(std::uint64_t offset) const { return offset; }
  virtual void Write(std::uint64_t offset, std::string_view bytes);
  virtual void Append(std::string_view bytes) { Write(size_, bytes); }
  virtual void Sync() {}
  virtual void Close() {}

 protected:
  // Returns the memory from `offset` to the end of its chunk, allocating the chunk if needed.
  std::span<char> MemoryAt(std::uint64_t offset);

  std::uint64_t size_ = 0;
  std::vector<std::shared_ptr<char[]>> chunks_;  // Missing chunks read as zeros.

 private:
  std::size_t chunk_bytes() const { return std::size_t{1} << log2_chunk_bytes_; }

  const std::shared_ptr<Mutex> mutex_;
  const unsigned log2_chunk_bytes_;
};

// Thread-safe. Parent directories need not exist, because an in-memory database may have any name.
class VolatileFileSystem : public FileSystem {
 public:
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
  Result<void> SyncDirectory(const std::string&) override { return {}; }
  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override;
  Result<bool> IsLocked(const std::string& path) override;
  Result<std::uint64_t> FreeBytes(const std::string& path) override;

 protected:
  using FilePointer = std::shared_ptr<VolatileFile>;
  using Files = std::map<std::string, FilePointer>;  // By path.

  static std::string ParentOf(const std::string& path);
  static Error NotFound(const std::string& operation, const std::string& path);

  virtual FilePointer NewFile() const;
  // Points `path` to `file`, or unlinks it if `file` is null.
  virtual Result<void> SetEntry(const std::string& path, FilePointer file) FIRN_REQUIRES(*mutex_);
  Result<FilePointer> Find(const std::string& operation, const std::string& path) const
      FIRN_REQUIRES(*mutex_);
  Result<void> CheckUnused(const std::string& path) const FIRN_REQUIRES(*mutex_);
  Result<FilePointer> AddFile(const std::string& path, FilePointer file) FIRN_REQUIRES(*mutex_);

  const std::shared_ptr<Mutex> mutex_ = std::make_shared<Mutex>();
  Files files_ FIRN_GUARDED_BY(*mutex_);
  std::set<std::string> directories_ FIRN_GUARDED_BY(*mutex_);
  // Effectively unlimited: memory limits apply to the process, not to these files.
  std::uint64_t free_bytes_ FIRN_GUARDED_BY(*mutex_) = std::uint64_t{1} << 50;

 private:
  std::vector<std::string> NamesIn(const std::string& directory) const FIRN_REQUIRES(*mutex_);

  std::map<std::string, std::weak_ptr<void>> locks_
      FIRN_GUARDED_BY(*mutex_);  // Held until expired.
};

}  // namespace firn
