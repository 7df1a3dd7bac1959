// SPDX-License-Identifier: Apache-2.0
//
// Readable files, which may outnumber the available descriptors. Across all databases they use less
// than half of the process's limit, leaving the rest to the application. Beyond that, or when
// descriptors run out, the least recently used idle files are closed, and reopened by path on their
// next read. This is safe because a file is never unlinked or replaced while it has a ReadableFile.
//
// A read increments `readers_` for its duration; a bit in the same word marks the descriptor as
// closed. Eviction is one compare-and-swap from "open, no readers" to "closed", so neither side
// waits. Evictions run under the registry's mutex, and only readers reopen, under the file's mutex.
// A descriptor seen open under the registry's mutex therefore stays open until the swap.
//
// Kernel readahead is disabled, because on some devices reading one block fetched megabytes.
// Sequential readers call WillRead.
//
// The LRU clock is the number of opens so far. Each read stamps its file with it, which needs no
// write to a global and is precise enough for eviction.
#include "env/posix_file_system.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <filesystem>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/fork.h"
#include "base/mutex.h"
#include "env/descriptor_table.h"
#include "env/file_calls.h"
#include "env/posix_descriptor.h"

namespace firn::posix {
namespace {

// Number of files to close when descriptors run out.
constexpr std::size_t kCloseAtOnce = 16;

std::atomic<std::uint64_t> files_opened{0};
constinit OncePerProcess<std::atomic<std::size_t>> files_open;  // Files that hold a descriptor.

// Leaves half of the descriptor limit to the application, and part of our half to locks and
// writable files. Reads get at least a sixteenth, however many databases are open.
std::size_t OpenFilesMax() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) {
    return SIZE_MAX;
  }
  constexpr rlim_t kForWritingMax = 32;
  const std::size_t all = OpenDescriptorCount();
  const rlim_t others = all - std::min(all, files_open.Get().load(std::memory_order_relaxed));
  const rlim_t half = limit.rlim_cur / 2;
  return half - std::clamp(others, std::min(half / 4, kForWritingMax), half - half / 8);
}

bool CloseIdle(std::size_t count);

Result<Descriptor> OpenForReading(const std::string& path) {
  // If all files are in use, the limit is exceeded briefly.
  if (const std::size_t files_max = OpenFilesMax();
      files_open.Get().load(std::memory_order_relaxed) >= files_max) {
    CloseIdle(files_max / 8 + 1);
  }
  FIRN_TRY_ASSIGN(Descriptor descriptor, OpenDescriptor("open", path, O_RDONLY));
  DisableReadahead(descriptor.get());
  files_open.Get().fetch_add(1, std::memory_order_relaxed);
  return descriptor;
}

class PosixReadableFile final : public ReadableFile {
 public:
  PosixReadableFile(std::string path, Descriptor descriptor);
  ~PosixReadableFile() override;

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override;
  Result<std::uint64_t> Size() const override;
  Result<std::uint64_t> NextData(std::uint64_t offset) const override;
  void WillRead(std::uint64_t offset, std::uint64_t length) const override;
  bool TryRead(std::uint64_t offset, std::span<char> out) const override;
  Result<std::uint64_t> FindMark(MarkRange range) const override;

  bool is_open() const { return (readers_.load(std::memory_order_relaxed) & kNotOpen) == 0; }
  std::uint64_t last_used() const { return last_used_.load(std::memory_order_relaxed); }
  // Evicts the descriptor unless a read is in flight. Calls must be serialized.
  Descriptor Evict();

 private:
  static constexpr std::uint32_t kNotOpen = std::uint32_t{1} << 31;

  // Keeps the descriptor open while in scope.
  class Reading {
   public:
    explicit Reading(const PosixReadableFile& file) : file_(file) {}
    ~Reading() { file_.readers_.fetch_sub(1, std::memory_order_release); }
    Reading(const Reading&) = delete;
    Reading& operator=(const Reading&) = delete;

   private:
    const PosixReadableFile& file_;
  };

  // Registers a reader and reopens the file if needed. The caller must then create a Reading.
  Result<void> StartReading() const {
    last_used_.store(files_opened.load(std::memory_order_relaxed), std::memory_order_relaxed);
    while ((readers_.fetch_add(1, std::memory_order_acquire) & kNotOpen) != 0) [[unlikely]] {
      readers_.fetch_sub(1, std::memory_order_relaxed);
      FIRN_TRY(Reopen());
    }
    return {};
  }
  Result<void> Reopen() const;

  const std::string path_;
  mutable std::atomic<std::uint32_t> readers_{0};
  mutable std::atomic<int> descriptor_;
  mutable std::atomic<std::uint64_t> last_used_{0};
  mutable std::atomic<bool> supports_nowait_{true};
  mutable Mutex open_mutex_;
};

class Registry {
 public:
  void Add(PosixReadableFile* file) {
    MutexLock lock(mutex_);
    files_.insert(file);
  }
  void Remove(PosixReadableFile* file) {
    MutexLock lock(mutex_);
    files_.erase(file);
  }

  // Closes up to `count` idle files, least recently used first.
  bool CloseIdle(std::size_t count) {
    std::vector<Descriptor> evicted;  // Closed after the mutex is released.
    {
      MutexLock lock(mutex_);
      std::vector<std::pair<std::uint64_t, PosixReadableFile*>> by_age;
      by_age.reserve(files_.size());
      for (PosixReadableFile* file : files_) {
        if (file->is_open()) {
          by_age.emplace_back(file->last_used(), file);
        }
      }
      const std::size_t oldest = std::min(2 * count, by_age.size());  // Some may be in use.
      std::partial_sort(by_age.begin(), by_age.begin() + static_cast<std::ptrdiff_t>(oldest),
                        by_age.end());
      for (const auto& [age, file] : by_age) {
        if (Descriptor descriptor = file->Evict(); descriptor.valid()) {
          evicted.push_back(std::move(descriptor));
        }
        if (evicted.size() == count) {
          break;
        }
      }
    }
    return !evicted.empty();
  }

 private:
  Mutex mutex_;
  std::unordered_set<PosixReadableFile*> files_ FIRN_GUARDED_BY(mutex_);
};

// Files may outlive the end of main.
constinit OncePerProcess<Registry> registry;

bool CloseIdle(std::size_t count) { return registry.Get().CloseIdle(count); }

PosixReadableFile::PosixReadableFile(std::string path, Descriptor descriptor)
    : path_(std::move(path)),
      descriptor_(descriptor.Release()),
      last_used_(files_opened.fetch_add(1, std::memory_order_relaxed)) {
  registry.Get().Add(this);
}

PosixReadableFile::~PosixReadableFile() {
  registry.Get().Remove(this);
  Evict();
}

Descriptor PosixReadableFile::Evict() {
  if (readers_.load(std::memory_order_acquire) != 0) {
    return {};
  }
  const int number = descriptor_.load(std::memory_order_relaxed);
  std::uint32_t idle = 0;
  if (!readers_.compare_exchange_strong(idle, kNotOpen, std::memory_order_acq_rel)) {
    return {};
  }
  files_open.Get().fetch_sub(1, std::memory_order_relaxed);
  return Descriptor(number);
}

Result<void> PosixReadableFile::Reopen() const {
  MutexLock lock(open_mutex_);
  if ((readers_.load(std::memory_order_acquire) & kNotOpen) == 0) {
    return {};
  }
  FIRN_TRY_ASSIGN(Descriptor descriptor, OpenForReading(path_));
  files_opened.fetch_add(1, std::memory_order_relaxed);
  descriptor_.store(descriptor.Release(), std::memory_order_relaxed);
  readers_.fetch_and(~kNotOpen, std::memory_order_release);
  return {};
}

Result<std::size_t> PosixReadableFile::Read(std::uint64_t offset, std::span<char> out) const {
  FIRN_TRY(StartReading());
  const Reading reading(*this);
  const int descriptor = descriptor_.load(std::memory_order_relaxed);
  const ssize_t count = TransferAll(out.size(), [&](std::size_t done) {
    return ::pread(descriptor, out.data() + done, std::min(out.size() - done, kTransferBytesMax),
                   static_cast<off_t>(offset + done));
  });
  if (count < 0) {
    return AccessError("read", path_ + " @" + std::to_string(offset), errno);
  }
  return static_cast<std::size_t>(count);
}

Result<std::uint64_t> PosixReadableFile::Size() const {
  FIRN_TRY(StartReading());
  const Reading reading(*this);
  return SizeOf(descriptor_.load(std::memory_order_relaxed), path_);
}

// lseek(2) moves the file position, but nothing else uses it.
Result<std::uint64_t> PosixReadableFile::FindMark(MarkRange range) const {
  FIRN_TRY(StartReading());
  const Reading reading(*this);
  return FindRangeLock(descriptor_.load(std::memory_order_relaxed), range.begin, range.end);
}

Result<std::uint64_t> PosixReadableFile::NextData(std::uint64_t offset) const {
  FIRN_TRY(StartReading());
  const Reading reading(*this);
  const int descriptor = descriptor_.load(std::memory_order_relaxed);
  const off_t next = SeekData(descriptor, offset);
  if (next >= 0) {
    return static_cast<std::uint64_t>(next);
  }
  if (errno == ENXIO) {  // The rest of the file is a hole.
    return SizeOf(descriptor, path_);
  }
  return offset;  // SEEK_DATA is unsupported, so assume data.
}

void PosixReadableFile::WillRead(std::uint64_t offset, std::uint64_t length) const {
  // To the kernel, a length of 0 means the whole rest of the file.
  if (length == 0 || !StartReading()) {
    return;
  }
  const Reading reading(*this);
  StartReadahead(descriptor_.load(std::memory_order_relaxed), offset, length);
}

// Data in the page cache costs one system call, as with Read. If the file system or a sandbox
// rejects that call, every range counts as absent: reads still overlap, at two calls each.
bool PosixReadableFile::TryRead(std::uint64_t offset, std::span<char> out) const {
  if (supports_nowait_.load(std::memory_order_relaxed) && StartReading()) {
    const Reading reading(*this);
    const ssize_t count = ReadIfCached(descriptor_.load(std::memory_order_relaxed), offset, out);
    if (std::cmp_equal(count, out.size())) {
      return true;
    }
    if (count < 0 && (IsUnsupported(errno) || errno == EPERM)) {
      supports_nowait_.store(false, std::memory_order_relaxed);
    }
  }
  WillRead(offset, out.size());
  return false;
}

}  // namespace

Result<std::unique_ptr<ReadableFile>> OpenReadableFile(const std::string& path) {
  FIRN_TRY_ASSIGN(Descriptor descriptor, OpenForReading(path));
  std::error_code ignored;  // A relative path that cannot be resolved stays as it is.
  std::filesystem::path absolute = std::filesystem::absolute(path, ignored);
  return std::unique_ptr<ReadableFile>(std::make_unique<PosixReadableFile>(
      ignored ? path : absolute.string(), std::move(descriptor)));
}

bool CloseIdleReadableFiles() { return CloseIdle(kCloseAtOnce); }

}  // namespace firn::posix
