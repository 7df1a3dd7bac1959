// SPDX-License-Identifier: Apache-2.0
//
// An in-memory file system for tests, which can be cloned in its post-crash state. A process kill
// preserves everything that reached the kernel. A power loss preserves synced data plus a random
// subset of the other pages and directory changes.
//
// Clones are independent of the original and its open handles. Thread-safe; a clone may be taken
// while other threads write. WalAppend::kAuto means kMapped.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/page.h"
#include "base/random.h"
#include "env/file_system.h"

namespace firn {

// --- Memory file.
//
// One file, modeled as both the page cache and the disk. Writes dirty pages, and a sync copies them
// to the disk. A power loss keeps the disk's pages and a random subset of the dirty data: by page,
// or by word for mapped files, whose stores reach the disk in any order.
//
// Not thread-safe, but Sync and the copies may run while a thread stores into lent memory.

class MemoryFile {
 public:
  // A file that grows with its writes.
  MemoryFile() = default;
  // A log segment of `capacity` zeros, whose memory never moves. If `mapped`, individual words
  // survive a power loss independently.
  MemoryFile(std::uint64_t capacity, bool mapped);

  std::uint64_t size() const { return size_; }
  // Like ReadableFile::Read.
  std::size_t Read(std::uint64_t offset, std::span<char> out) const;
  // Like ReadableFile::NextData.
  std::uint64_t NextData(std::uint64_t offset) const;
  void Write(std::uint64_t offset, std::string_view bytes);
  // Returns the file's own memory, which stays dirty until a Sync after EndLending. Requires a log
  // segment and a range inside it.
  std::span<char> Lend(std::uint64_t offset, std::size_t length);
  void EndLending() { lent_ = {}; }

  void Sync();
  // Makes the dirty pages look clean without writing them, as Linux does when a sync fails.
  void DropDirty();

  std::shared_ptr<MemoryFile> CopyAfterKill() const;
  // Each dirty page or word survives with probability `percent`. The copy is fully synced.
  std::shared_ptr<MemoryFile> CopyAfterPowerLoss(Random& random, unsigned percent) const;

 private:
  using Page = std::array<char, kPageBytes>;
  struct Free {
    std::uint64_t mapped_bytes;  // 0 for heap memory.
    void operator()(char* memory) const;
  };
  using Memory = std::unique_ptr<char, Free>;
  struct Range {
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
  };

  void Reserve(std::uint64_t bytes);
  // Both return zeroed memory.
  static Memory Allocate(std::uint64_t bytes);
  static Memory Map(std::uint64_t bytes);
  void MarkDirty(std::uint64_t offset, std::uint64_t length);
  Page PageNow(std::uint64_t page) const;
  Page PageOnDisk(std::uint64_t page) const;
  void PutPage(std::uint64_t page, const Page& content);

  bool fixed_ = false;   // A log segment.
  bool mapped_ = false;  // Written through a mapping.
  Memory memory_{nullptr, Free{0}};
  std::uint64_t reserved_ = 0;  // Bytes of memory_, whole pages, zeros beyond size_.
  std::uint64_t size_ = 0;
  Range lent_;
  std::map<std::uint64_t, Page> disk_;  // Pages ever synced.
  std::uint64_t disk_size_ = 0;
  std::set<std::uint64_t> dirty_;  // Pages to be written by the next Sync.
  std::set<std::uint64_t> lost_;   // Pages that differ from the disk and that no Sync will write.
};

// --- Memory file system.

class MemoryFileSystem final : public FileSystem {
 public:
  MemoryFileSystem();  // Holds the directories "/" and ".".
  ~MemoryFileSystem() override;

  // Returns the state after kill -9. Unsynced data remains unsynced in the clone.
  std::shared_ptr<MemoryFileSystem> CloneAfterKill() const;
  // Returns the state after a power loss. Each unsynced page (word, for a mapped log) and directory
  // change survives with probability `survival_percent`, which is random by default.
  std::shared_ptr<MemoryFileSystem> CloneAfterPowerLoss(
      Random& random, std::optional<unsigned> survival_percent = std::nullopt) const;

  // What FreeBytes reports. Not enforced: FaultyFileSystem has quotas.
  void SetFreeBytes(std::uint64_t bytes);
  // Simulates a failed sync on Linux: readers still see the file's unsynced content, but later
  // syncs do not write it.
  void DropUnsynced(const std::string& path);
  // Durably creates or replaces a file. Used to inject corruption.
  void SetContent(const std::string& path, std::string_view content);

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
  using FilePointer = std::shared_ptr<MemoryFile>;
  // One change of a directory since its last sync; a rename removes and adds at once.
  struct NameChange {
    std::string removed;
    std::string added;
    FilePointer file;
  };
  struct Directory {
    std::map<std::string, FilePointer> names;
    std::map<std::string, FilePointer> synced_names;
    std::vector<NameChange> changes;
  };
  // Outlives the file system while handles live.
  struct Disk {
    mutable Mutex mutex;
    std::map<std::string, Directory> directories FIRN_GUARDED_BY(mutex);
    std::set<std::string> locked FIRN_GUARDED_BY(mutex);
    std::uint64_t free_bytes FIRN_GUARDED_BY(mutex) = std::uint64_t{1} << 40;
  };
  struct Place {
    Directory* directory;
    std::string name;
  };
  class Readable;
  class Appendable;
  class Slotted;
  class MappedLog;
  class WrittenLog;
  class HeldLock;

  Result<Place> Locate(std::string_view operation, const std::string& path)
      FIRN_REQUIRES(disk_->mutex);
  Result<FilePointer> Find(std::string_view operation, const std::string& path)
      FIRN_REQUIRES(disk_->mutex);
  Result<void> Add(std::string_view operation, const std::string& path, const FilePointer& file)
      FIRN_REQUIRES(disk_->mutex);
  // Returns a LogFile that uses the given append mode.
  std::unique_ptr<LogFile> Wrap(FilePointer file, WalAppend way);

  const std::shared_ptr<Disk> disk_ = std::make_shared<Disk>();
};

}  // namespace firn
