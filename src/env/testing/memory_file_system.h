// SPDX-License-Identifier: Apache-2.0
//
// A file system in memory for tests, which can be cloned as a crash would leave it. Two crashes
// differ: a killed process leaves everything that reached the kernel, a power loss leaves what was
// synced and any part of the rest, file by file, page by page and name by name.
//
// A clone is independent: the original and its open handles go on and never touch it. Thread-safe;
// a clone may be taken while other threads write. WalAppend::kAuto maps.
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
// The content of one file of MemoryFileSystem, in two states at once: what a reader sees and what
// the disk holds. Writing makes pages dirty; a sync copies the dirty ones to the disk. A power loss
// keeps the disk's pages and any of the dirty ones, in units of a page, or of a word where the file
// is written through a mapping, whose stores reach the disk in no order.
//
// Not thread-safe, but Sync and the copies may run while a thread stores into lent memory.

class MemoryFile {
 public:
  // A file that grows with its writes.
  MemoryFile() = default;
  // A log segment of `capacity` zeros, whose memory never moves. `mapped` makes words the units of
  // survival.
  MemoryFile(std::uint64_t capacity, bool mapped);

  std::uint64_t size() const { return size_; }
  // Like ReadableFile::Read.
  std::size_t Read(std::uint64_t offset, std::span<char> out) const;
  // Like ReadableFile::NextData.
  std::uint64_t NextData(std::uint64_t offset) const;
  void Write(std::uint64_t offset, std::string_view bytes);
  // Memory of the file itself; its pages are dirty until a Sync after the lending has ended.
  // Requires a log segment and a range inside it.
  std::span<char> Lend(std::uint64_t offset, std::size_t length);
  void EndLending() { lent_ = {}; }

  void Sync();
  // Makes the dirty pages look clean without writing them, as Linux does when a sync fails.
  void DropDirty();

  std::shared_ptr<MemoryFile> CopyAfterKill() const;
  // Each unit survives with a chance of `percent` in a hundred. What is left is all synced.
  std::shared_ptr<MemoryFile> CopyAfterPowerLoss(Random& random, unsigned percent) const;

 private:
  using Page = std::array<char, kPageBytes>;
  struct Free {
    std::uint64_t mapped_bytes;  // 0: it is of the heap.
    void operator()(char* memory) const;
  };
  using Memory = std::unique_ptr<char, Free>;
  struct Range {
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
  };

  void Reserve(std::uint64_t bytes);
  // Zeros.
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

  // What the next process finds after kill -9. Unsynced is still unsynced there.
  std::shared_ptr<MemoryFileSystem> CloneAfterKill() const;
  // What is found after power came back: all that was synced, and everything else with a chance of
  // `survival_percent` in a hundred for each page (each word of a mapped log) and each change of a
  // name; without a percentage one is drawn.
  std::shared_ptr<MemoryFileSystem> CloneAfterPowerLoss(
      Random& random, std::optional<unsigned> survival_percent = std::nullopt) const;

  // What FreeBytes reports. Not enforced: FaultyFileSystem has quotas.
  void SetFreeBytes(std::uint64_t bytes);
  // Pretends that the unsynced content of the file is on disk although it is not, which is what a
  // failed sync leaves behind on Linux: readers see it, a later sync does not write it.
  void DropUnsynced(const std::string& path);
  // Makes the file, name and content synced, whatever it was before: for planting damage.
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
  // The handle that writes to the segment in the way asked for.
  std::unique_ptr<LogFile> Wrap(FilePointer file, WalAppend way);

  const std::shared_ptr<Disk> disk_ = std::make_shared<Disk>();
};

}  // namespace firn
