// SPDX-License-Identifier: Apache-2.0
//
// All files share the file system's mutex, so that a clone captures a single instant. Only lent
// memory is written outside of it.
#include "env/testing/memory_file_system.h"

#include <malloc.h>
#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <set>
#include <span>
#include <utility>

#include "base/check.h"
#include "base/page.h"
#include "env/timer_scope.h"

namespace firn {
namespace {

constexpr std::size_t kAppendBufferBytes = 64 << 10;
constexpr std::size_t kWordBytes = 8;
constexpr std::size_t kSectorBytes = 512;

// Tests create and destroy thousands of these disks. Returning memory to the system and faulting it
// back in took 90% of a crash test's time.
void KeepFreedMemory() {
#if defined(__GLIBC__)
  constexpr int kMebibyte = 1 << 20;
  ::mallopt(M_MMAP_THRESHOLD, 32 * kMebibyte);
  ::mallopt(M_TRIM_THRESHOLD, 256 * kMebibyte);
#endif
}

// Like real writeback, copies while another thread may be storing to the source. The log format
// tolerates this data race, so ThreadSanitizer is disabled here.
__attribute__((no_sanitize("thread"))) void CopyWhileStored(char* to, const char* from,
                                                            std::size_t bytes) {
  for (std::size_t i = 0; i < bytes; i += kWordBytes) {
    const auto word = *reinterpret_cast<const volatile std::uint64_t*>(from + i);
    std::memcpy(to + i, const_cast<const std::uint64_t*>(&word), kWordBytes);
  }
}

// Log segments are large and mostly unused. Untouched mapped pages cost nothing, whereas on the
// heap AddressSanitizer marks every byte, which took half the time of crash tests. A guard page
// catches overruns.
std::shared_ptr<char[]> MapZeros(std::uint64_t bytes) {
  const std::uint64_t used = SystemPageUp(bytes);
  const std::uint64_t mapped = used + SystemPageBytes();
  void* memory = mmap(nullptr, mapped, PROT_READ | PROT_WRITE,
                      MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  FIRN_CHECK(memory != MAP_FAILED, bytes);
  FIRN_CHECK(mprotect(static_cast<char*>(memory) + used, mapped - used, PROT_NONE) == 0, bytes);
  return {static_cast<char*>(memory), [mapped](char* begin) { munmap(begin, mapped); }};
}

// One file, modeled as both the page cache and the disk. Writes dirty pages, and a sync copies them
// to the disk. A power loss keeps the disk's pages and a random subset of the dirty data: by page,
// or by word for mapped files, whose stores reach the disk in any order.
//
// Not thread-safe, but Sync and the copies may run while a thread stores into lent memory.
class MemoryFile final : public VolatileFile {
 public:
  // A file that grows with its writes.
  explicit MemoryFile(std::shared_ptr<Mutex> mutex)
      : VolatileFile(std::move(mutex), Log2Ceiling(kPageBytes)) {}
  // A log segment of `capacity` zeros in a single chunk.
  MemoryFile(std::shared_ptr<Mutex> mutex, std::uint64_t capacity, WalAppend mode)
      : VolatileFile(std::move(mutex), Log2Ceiling(capacity)),
        preallocated_(true),
        mapped_(mode != WalAppend::kWrite) {
    chunks_.push_back(MapZeros(capacity));
    size_ = capacity;
  }

  static MemoryFile& Of(const std::shared_ptr<VolatileFile>& file) {
    return static_cast<MemoryFile&>(*file);
  }
  bool mapped() const { return mapped_; }

  std::uint64_t NextData(std::uint64_t offset) const override {
    const auto page = written_.lower_bound(offset / kPageBytes);
    return page == written_.end() ? size_ : std::min(std::max(*page * kPageBytes, offset), size_);
  }
  void Write(std::uint64_t offset, std::string_view bytes) override {
    TimerScope::CheckOutside();
    VolatileFile::Write(offset, bytes);
    MarkDirty(offset, bytes.size());
  }
  // Buffers like the POSIX file, so that tests catch code that relies on unsynced bytes.
  void Append(std::string_view bytes) override {
    TimerScope::CheckOutside();
    if (buffer_.append(bytes).size() > kAppendBufferBytes) {
      Flush();
    }
  }
  void Close() override { Flush(); }
  void Sync() override {
    TimerScope::CheckOutside();
    Flush();
    for (const std::uint64_t page : std::exchange(dirty_, {})) {
      disk_[page] = CachedPage(page);
    }
    disk_size_ = size_;
    MarkDirty(lent_offset_, lent_bytes_);
  }
  // Makes the dirty pages look clean without writing them, as Linux does when a sync fails.
  void DropDirty() { dirty_.clear(); }

  // Returns a log segment's own memory, which stays dirty until a Sync after EndLending.
  std::span<char> Lend(std::uint64_t offset, std::size_t length) {
    FIRN_CHECK(offset + length <= size_, offset, length, size_);
    MarkDirty(offset, length);
    lent_offset_ = offset;
    lent_bytes_ = length;
    return MemoryAt(0).subspan(offset, length);
  }
  void EndLending() { lent_bytes_ = 0; }
  // The buffer that an unmapped log has lent, or an empty one.
  void SetPendingWrite(std::uint64_t offset, std::string_view bytes) {
    pending_offset_ = offset;
    pending_ = bytes;
  }
  // Gives `copy` the first sectors of a system call, or one range of the stores to lent memory.
  void InterruptWrite(MemoryFile& copy, Random& random) const {
    if (!pending_.empty()) {
      const std::uint64_t cut =
          (pending_offset_ + random.Below(pending_.size())) / kSectorBytes * kSectorBytes;
      copy.Write(pending_offset_, pending_.substr(0, cut - std::min(cut, pending_offset_)));
    }
    if (lent_bytes_ == 0) {
      return;
    }
    const std::uint64_t end = random.Below(lent_bytes_);
    const std::uint64_t begin = random.OneIn(2) ? 0 : random.Below(end + 1);
    copy.Write(lent_offset_, std::string(begin, '\0'));
    copy.Write(lent_offset_ + end, std::string(lent_bytes_ - end, '\0'));
  }

  std::shared_ptr<MemoryFile> CopyAfterKill(std::shared_ptr<Mutex> mutex) {
    auto copy = CopyDisk(std::move(mutex));
    copy->size_ = size_;
    copy->dirty_ = dirty_;
    for (const std::uint64_t page : written_) {
      copy->SetCachedPage(page, CachedPage(page));
    }
    return copy;
  }

  // Each dirty page or word survives with probability `percent`, and so does the allocation of a
  // segment that was never synced. Surviving pages extend the file. The copy is fully synced.
  std::shared_ptr<MemoryFile> CopyAfterPowerLoss(std::shared_ptr<Mutex> mutex, Random& random,
                                                 unsigned percent, Tear tear) {
    auto copy = CopyDisk(std::move(mutex));
    std::uint64_t size = preallocated_ && random.Below(100) < percent ? size_ : disk_size_;
    const bool is_by_sector = preallocated_ && tear == Tear::kSectors;
    const std::size_t unit = mapped_ ? kWordBytes : is_by_sector ? kSectorBytes : kPageBytes;
    for (const std::uint64_t page : dirty_) {
      const Page cached = CachedPage(page);
      Page& stored = copy->disk_[page];
      for (std::size_t at = 0; at < kPageBytes; at += unit) {
        if (random.Below(100) < percent) {
          std::memcpy(stored.data() + at, cached.data() + at, unit);
          size = std::max(size, std::min(size_, (page + 1) * kPageBytes));
        }
      }
      if (stored == Page{}) {  // Leave a hole.
        copy->disk_.erase(page);
      }
    }
    copy->size_ = copy->disk_size_ = size;
    for (const auto& [page, content] : copy->disk_) {
      copy->SetCachedPage(page, content);
    }
    return copy;
  }

 private:
  using Page = std::array<char, kPageBytes>;

  static unsigned Log2Ceiling(std::uint64_t bytes) {
    return static_cast<unsigned>(std::countr_zero(std::bit_ceil(bytes)));
  }
  void Flush() { Write(size_, std::exchange(buffer_, {})); }
  void MarkDirty(std::uint64_t offset, std::uint64_t length) {
    for (std::uint64_t at = offset; at < offset + length; at += kPageBytes - at % kPageBytes) {
      dirty_.insert(at / kPageBytes);
      written_.insert(at / kPageBytes);
    }
  }
  Page CachedPage(std::uint64_t page) {
    Page content;
    CopyWhileStored(content.data(), MemoryAt(page * kPageBytes).data(), kPageBytes);
    return content;
  }
  void SetCachedPage(std::uint64_t page, const Page& content) {
    std::memcpy(MemoryAt(page * kPageBytes).data(), content.data(), kPageBytes);
    written_.insert(page);
  }
  // Returns a copy with an empty page cache.
  std::shared_ptr<MemoryFile> CopyDisk(std::shared_ptr<Mutex> mutex) const {
    auto copy = std::make_shared<MemoryFile>(std::move(mutex));
    copy->preallocated_ = preallocated_;
    copy->mapped_ = mapped_;
    copy->disk_ = disk_;
    copy->disk_size_ = disk_size_;
    return copy;
  }

  bool preallocated_ = false;
  bool mapped_ = false;
  std::string buffer_;  // Appends that have not reached the page cache.
  std::uint64_t lent_offset_ = 0;
  std::uint64_t lent_bytes_ = 0;
  std::uint64_t pending_offset_ = 0;
  std::string_view pending_;
  std::map<std::uint64_t, Page> disk_;  // Pages ever synced.
  std::uint64_t disk_size_ = 0;
  std::set<std::uint64_t> written_;  // Pages that are not holes.
  std::set<std::uint64_t> dirty_;    // Pages that the next Sync writes.
};

class MemoryReadable final : public ReadableFile {
 public:
  explicit MemoryReadable(std::unique_ptr<ReadableFile> file) : file_(std::move(file)) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    return Checked().Read(offset, out);
  }
  Result<std::uint64_t> Size() const override { return Checked().Size(); }
  Result<std::uint64_t> NextData(std::uint64_t offset) const override {
    return Checked().NextData(offset);
  }

 private:
  const ReadableFile& Checked() const {
    TimerScope::CheckOutside();
    return *file_;
  }

  const std::unique_ptr<ReadableFile> file_;
};

class MemoryLog final : public LogFile {
 public:
  explicit MemoryLog(std::shared_ptr<MemoryFile> file)
      : file_(std::move(file)), capacity_(file_->size()) {}
  ~MemoryLog() override {
    MutexLock lock(file_->mutex());
    file_->SetPendingWrite(0, {});
  }

  Result<std::span<char>> Lend(std::uint64_t offset, std::size_t length) override {
    TimerScope::CheckOutside();
    MutexLock lock(file_->mutex());
    if (file_->mapped()) {
      return file_->Lend(offset, length);
    }
    buffer_.assign(length, '\0');
    buffer_offset_ = offset;
    file_->SetPendingWrite(offset, buffer_);
    return std::span(buffer_.data(), length);
  }
  Result<void> Commit(std::uint64_t offset, std::size_t length) override {
    MutexLock lock(file_->mutex());
    if (file_->mapped()) {
      file_->EndLending();
    } else {
      file_->Write(offset, {buffer_.data() + (offset - buffer_offset_), length});
      file_->SetPendingWrite(0, {});
    }
    return {};
  }
  Result<void> Sync() override {
    MutexLock lock(file_->mutex());
    file_->Sync();
    return {};
  }
  std::uint64_t capacity() const override { return capacity_; }

 private:
  const std::shared_ptr<MemoryFile> file_;
  const std::uint64_t capacity_;
  std::string buffer_;
  std::uint64_t buffer_offset_ = 0;
};

}  // namespace

MemoryFileSystem::MemoryFileSystem() {
  KeepFreedMemory();
  directories_ = {"/", "."};
  free_bytes_ = std::uint64_t{1} << 40;
}

MemoryFileSystem::FilePointer MemoryFileSystem::NewFile() const {
  return std::make_shared<MemoryFile>(mutex_);
}

Result<void> MemoryFileSystem::SetEntry(const std::string& path, FilePointer file) {
  TimerScope::CheckOutside();
  if (!directories_.contains(ParentOf(path))) {
    return NotFound("create", path);
  }
  journals_[ParentOf(path)].changes.push_back({.removed = path, .added = path, .file = file});
  return VolatileFileSystem::SetEntry(path, std::move(file));
}

template <typename Visit>
void MemoryFileSystem::ForEachEntry(Visit visit) {
  std::ranges::for_each(files_, visit, &Files::value_type::second);
  for (auto& [directory, journal] : journals_) {
    std::ranges::for_each(journal.synced, visit, &Files::value_type::second);
    std::ranges::for_each(journal.changes, visit, &NameChange::file);
  }
}

std::shared_ptr<MemoryFileSystem> MemoryFileSystem::CloneAfterKill() const {
  auto clone = std::make_shared<MemoryFileSystem>();
  MutexLock lock(*mutex_);
  MutexLock clone_lock(*clone->mutex_);
  clone->files_ = files_;
  clone->directories_ = directories_;
  clone->journals_ = journals_;
  clone->free_bytes_ = free_bytes_;
  std::map<FilePointer, FilePointer> copies;  // Preserves hard links.
  clone->ForEachEntry([&](FilePointer& file) {
    FilePointer& copy = copies[file];
    if (file != nullptr && copy == nullptr) {
      copy = MemoryFile::Of(file).CopyAfterKill(clone->mutex_);
    }
    file = copy;
  });
  return clone;
}

std::shared_ptr<MemoryFileSystem> MemoryFileSystem::CloneAfterKillInWrite(Random& random) const {
  auto clone = CloneAfterKill();
  MutexLock lock(*mutex_);
  MutexLock clone_lock(*clone->mutex_);
  for (const auto& [path, file] : files_) {
    MemoryFile::Of(file).InterruptWrite(MemoryFile::Of(clone->files_.at(path)), random);
  }
  return clone;
}

std::shared_ptr<MemoryFileSystem> MemoryFileSystem::CloneAfterPowerLoss(
    Random& random, std::optional<unsigned> survival_percent, Tear tear) const {
  const unsigned percent =
      survival_percent ? *survival_percent : static_cast<unsigned>(random.Below(101));
  auto clone = std::make_shared<MemoryFileSystem>();
  MutexLock lock(*mutex_);
  MutexLock clone_lock(*clone->mutex_);
  clone->directories_ = directories_;
  clone->free_bytes_ = free_bytes_;
  std::map<FilePointer, FilePointer> copies;
  for (const auto& [directory, journal] : journals_) {
    if (!directories_.contains(directory)) {
      continue;
    }
    Files survivors = journal.synced;
    for (const NameChange& change : journal.changes) {
      if (random.Below(100) >= percent) {
        continue;
      }
      survivors.erase(change.removed);
      if (change.file != nullptr) {
        survivors[change.added] = change.file;
      }
    }
    for (const auto& [path, file] : survivors) {
      FilePointer& copy = copies[file];
      if (copy == nullptr) {
        copy = MemoryFile::Of(file).CopyAfterPowerLoss(clone->mutex_, random, percent, tear);
      }
      clone->files_[path] = clone->journals_[directory].synced[path] = copy;
    }
  }
  return clone;
}

void MemoryFileSystem::SetFreeBytes(std::uint64_t bytes) {
  MutexLock lock(*mutex_);
  free_bytes_ = bytes;
}

void MemoryFileSystem::DropUnsynced(const std::string& path) {
  MutexLock lock(*mutex_);
  if (files_.contains(path)) {
    MemoryFile::Of(files_[path]).DropDirty();
  }
}

void MemoryFileSystem::SetContent(const std::string& path, std::string_view content) {
  MutexLock lock(*mutex_);
  FIRN_CHECK(directories_.contains(ParentOf(path)));
  const FilePointer file = NewFile();
  file->Write(0, content);
  file->Sync();
  files_[path] = journals_[ParentOf(path)].synced[path] = file;
}

Result<std::unique_ptr<ReadableFile>> MemoryFileSystem::OpenReadable(const std::string& path) {
  TimerScope::CheckOutside();
  FIRN_TRY_ASSIGN(auto file, VolatileFileSystem::OpenReadable(path));
  return {std::make_unique<MemoryReadable>(std::move(file))};
}

Result<std::unique_ptr<SlottedFile>> MemoryFileSystem::OpenSlotted(const std::string& path) {
  TimerScope::CheckOutside();
  return VolatileFileSystem::OpenSlotted(path);
}

Result<void> MemoryFileSystem::Delete(const std::string& path) {
  TimerScope::CheckOutside();
  return VolatileFileSystem::Delete(path);
}

Result<std::vector<std::string>> MemoryFileSystem::List(const std::string& directory) {
  TimerScope::CheckOutside();
  return VolatileFileSystem::List(directory);
}

Result<bool> MemoryFileSystem::IsLocked(const std::string& path) {
  TimerScope::CheckOutside();
  return VolatileFileSystem::IsLocked(path);
}

Result<std::uint64_t> MemoryFileSystem::FreeBytes(const std::string& path) {
  TimerScope::CheckOutside();
  return VolatileFileSystem::FreeBytes(path);
}

Result<std::unique_ptr<LogFile>> MemoryFileSystem::CreateLog(const std::string& path,
                                                             std::uint64_t capacity,
                                                             WalAppend mode) {
  MutexLock lock(*mutex_);
  auto file = std::make_shared<MemoryFile>(mutex_, capacity, mode);
  FIRN_TRY(AddFile(path, file));
  return {std::make_unique<MemoryLog>(std::move(file))};
}

// Replaces every reference to the old file, so that whichever name survives a crash holds zeros.
Result<std::unique_ptr<LogFile>> MemoryFileSystem::RecycleLog(const std::string& from,
                                                              const std::string& path,
                                                              std::uint64_t capacity,
                                                              WalAppend mode) {
  MutexLock lock(*mutex_);
  FIRN_TRY_ASSIGN(const FilePointer old, Find("recycle", from));
  auto file = std::make_shared<MemoryFile>(mutex_, capacity, mode);
  file->Sync();
  FIRN_TRY(AddFile(path, file));
  journals_[ParentOf(path)].changes.back().removed = from;
  files_.erase(from);
  ForEachEntry([&](FilePointer& entry) { entry = entry == old ? file : entry; });
  return {std::make_unique<MemoryLog>(std::move(file))};
}

void MemoryFileSystem::SyncJournal(const std::string& directory) {
  Journal& journal = journals_[directory] = {};
  for (const auto& entry : files_) {
    if (ParentOf(entry.first) == directory) {
      journal.synced.insert(entry);
    }
  }
}

Result<void> MemoryFileSystem::CreateDirectory(const std::string& path) {
  TimerScope::CheckOutside();
  MutexLock lock(*mutex_);
  if (!directories_.contains(ParentOf(path))) {
    return NotFound("create directory", path);
  }
  FIRN_TRY(CheckUnused(path));
  directories_.insert(path);
  SyncJournal(ParentOf(path));
  return {};
}

Result<void> MemoryFileSystem::DeleteDirectory(const std::string& path) {
  TimerScope::CheckOutside();
  FIRN_TRY(VolatileFileSystem::DeleteDirectory(path));
  MutexLock lock(*mutex_);
  SyncJournal(path);  // Releases the deleted files.
  return {};
}

Result<void> MemoryFileSystem::SyncDirectory(const std::string& path) {
  TimerScope::CheckOutside();
  MutexLock lock(*mutex_);
  if (!directories_.contains(path)) {
    return NotFound("sync directory", path);
  }
  SyncJournal(path);
  return {};
}

}  // namespace firn
