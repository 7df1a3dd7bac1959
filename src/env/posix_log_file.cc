// SPDX-License-Identifier: Apache-2.0
//
// Why not otherwise: posix_fallocate(3) writes a byte to each block where the file system does not
// help, and a segment prewritten through the page cache sits there in large folios, so that each
// small sync writes a whole one (1 MiB instead of 4 KiB). Space from fallocate(2) is unwritten: the
// first sync of a block converts it, and the pages that a mapping dirties are single ones.
//
// Two kinds of records are not stored through the mapping but written by a call, into the same
// pages. Large ones: each page of a mapping costs a fault and is zeroed first. And the first ones
// after a sync: that has taken the right to store from the pages it wrote, so a store would fault
// too, and the next sync would have to take it again.
//
// A writer that stores would wait for each new page, some 5 microseconds. Prepare makes pages ready
// ahead of it: it writes zeros there by a call, then touches them. What a call writes in one piece
// the kernel books in one, and where that is a huge page it maps it in one: 2 MiB in 0.3 ms, which
// take 3 page by page. A writer that comes to where nothing is ready writes the zeros of a small
// piece itself. MADV_POPULATE_WRITE takes as long as stores alone and keeps every other thread from
// mapping anything meanwhile. A page made ready is dirty, and in a huge one a sync writes, and
// makes unready, all that a record there shares it with: so nothing is made ready closely behind a
// sync, and what is ready then is dropped.
//
// Written zeros must meet no record. What is ready and what is the writer's is divided at one
// offset, under a mutex; behind it Prepare writes zeros, for which a writer that comes there waits.
// Touching changes nothing and goes on beside the writer.
//
// A mapped store cannot report an error: on a file system that may still run out of space under an
// allocated file (copy on write, network, user space) it ends the process by SIGBUS. Therefore
// kAuto maps only where allocation is a promise. On XFS it is none: cp(1) makes copies that share
// what has been written (reflink), and then the next store there needs new space, on the side of
// the original too.
#include "env/posix_log_file.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <limits>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "base/page.h"
#include "env/posix_descriptor.h"

namespace firn::posix {
namespace {

// Zeros that one call writes, up to a multiple of this: a huge page, which a kernel that keeps
// files in such maps at its first fault.
constexpr std::uint64_t kZerosBytes = 2 << 20;
// The same by a writer for whom nothing is ready.
constexpr std::uint64_t kPieceBytes = 64 << 10;
// How far ahead of the writer pages are made ready: until Prepare is called again, and once more.
constexpr std::uint64_t kReadyBytes = 2 * LogFile::kPartBytes;
// Behind a sync, where they are not.
constexpr std::uint64_t kUnreadyBytes = 2 * LogFile::kPartBytes;
// Pages that the writer has left are unmapped this many times a file, at most: each time stops
// every thread for 0.1 ms.
constexpr std::uint64_t kUnmappings = 16;
// Of records that are written by a call; the buffer for them is as large as the largest.
constexpr std::size_t kWrittenBytesMin = 2 << 10;
constexpr std::size_t kWrittenBytesMax = 1 << 20;
// After a sync: as many as writers who sync may have between them.
constexpr int kWrittenRecords = 32;

Result<void> WriteZeros(int descriptor, const std::string& path, std::uint64_t begin,
                        std::uint64_t end) {
  // Memory that nobody stores to and that needs no destruction: a database may be written to until
  // the process is gone.
  static char zeros[kZerosBytes];
  for (std::uint64_t piece_end = begin; begin < end; begin = piece_end) {
    piece_end = std::min((begin / kZerosBytes + 1) * kZerosBytes, end);
    FIRN_TRY(WriteAt(descriptor, path, begin, std::string_view(zeros, piece_end - begin)));
  }
  return {};
}

class WrittenLogFile final : public LogFile {
 public:
  WrittenLogFile(std::string path, Descriptor descriptor, std::uint64_t capacity)
      : path_(std::move(path)), descriptor_(std::move(descriptor)), capacity_(capacity) {}

  Result<std::span<char>> Lend(std::uint64_t offset, std::size_t length) override {
    if (buffer_.size() < length) {
      buffer_.resize(length);
    }
    lent_at_ = offset;
    return std::span(buffer_.data(), length);
  }

  Result<void> Commit(std::uint64_t offset, std::size_t length) override {
    return WriteAt(descriptor_.get(), path_, offset,
                   {buffer_.data() + (offset - lent_at_), length});
  }

  Result<void> Sync() override { return SyncData(descriptor_.get(), path_); }
  std::uint64_t capacity() const override { return capacity_; }

  const std::string& path() const { return path_; }
  int descriptor() const { return descriptor_.get(); }

 private:
  const std::string path_;
  const Descriptor descriptor_;
  const std::uint64_t capacity_;
  std::vector<char> buffer_;
  std::uint64_t lent_at_ = 0;
};

class MappedLogFile final : public LogFile {
 public:
  // `memory`, a mapping of the whole file, is this object's from here on.
  MappedLogFile(std::string path, Descriptor descriptor, std::uint64_t capacity, char* memory)
      : by_calls_(std::move(path), std::move(descriptor), capacity), memory_(memory) {}
  ~MappedLogFile() override { ::munmap(memory_, capacity()); }
  MappedLogFile(const MappedLogFile&) = delete;
  MappedLogFile& operator=(const MappedLogFile&) = delete;

  Result<std::span<char>> Lend(std::uint64_t offset, std::size_t length) override {
    if (was_synced_.load(std::memory_order_relaxed)) {
      was_synced_.store(false, std::memory_order_relaxed);
      records_to_write_ = kWrittenRecords;
      unready_until_.store(offset + kUnreadyBytes, std::memory_order_relaxed);
      DropReady(offset);
    }
    is_written_ = may_have_hole_ || (length <= kWrittenBytesMax &&
                                     (length >= kWrittenBytesMin || records_to_write_ > 0));
    if (offset + length > taken_) [[unlikely]] {
      Take(offset, offset + length);
    }
    if (is_written_) {
      records_to_write_ = std::max(records_to_write_ - 1, 0);
      return by_calls_.Lend(offset, length);
    }
    return std::span(memory_ + offset, length);
  }

  Result<void> Commit(std::uint64_t offset, std::size_t length) override {
    if (is_written_) {
      return by_calls_.Commit(offset, length);
    }
    if (length > kWrittenBytesMax) [[unlikely]] {
      Unmap(offset, offset + length);
    }
    return {};
  }
  Result<void> Sync() override {
    FIRN_TRY(by_calls_.Sync());
    was_synced_.store(true, std::memory_order_relaxed);
    return {};
  }
  std::uint64_t capacity() const override { return by_calls_.capacity(); }

  void Prepare(std::uint64_t offset) override FIRN_EXCLUDES(mutex_) {
    const std::uint64_t end = std::min(offset + kReadyBytes, capacity());
    while (IsWorthReadying(offset) && ReadyMore(end)) {
    }
  }

 private:
  static constexpr std::uint64_t kNowhere = std::numeric_limits<std::uint64_t>::max();

  // Makes what is ready the writer's, and at least [begin, end).
  void Take(std::uint64_t begin, std::uint64_t end) FIRN_EXCLUDES(mutex_) {
    FIRN_CHECK(end <= capacity(), begin, end);
    // At the very beginning it is not known yet whether there will be syncs.
    const bool wants_ready = !is_written_ && begin >= kPieceBytes && IsWorthReadying(begin);
    std::uint64_t zeros = begin;
    std::uint64_t zeros_end = begin;
    {
      MutexLock lock(mutex_);
      while (readying_ < end) {
        readied_.Wait(mutex_);
      }
      zeros = std::max(begin, ready_);
      if (zeros < end && wants_ready) {
        zeros_end = std::min((zeros / kPieceBytes + 1) * kPieceBytes, capacity());
      }
      ready_ = std::max({ready_, end, zeros_end});
      is_stored_ = !is_written_;
      taken_ = ready_;
    }
    WriteZeros(zeros, zeros_end);  // Where this fails, stores wait for each page.
    UnmapLeft(begin);
  }

  // After a sync: what is ready behind the writer lies in huge pages, and so does the writer, and
  // each sync would write a whole one. Space that is zeroed again takes its pages along and splits
  // the one that remains. Where the file system cannot do that, syncs write more. Where it fails at
  // it, as XFS on a full disk, the old space may be gone and no new one there: a store would end
  // the process, while a call says that there is no space.
  void DropReady(std::uint64_t offset) FIRN_EXCLUDES(mutex_) {
    const std::uint64_t begin = SystemPageUp(offset);
    std::uint64_t end = 0;
    {
      MutexLock lock(mutex_);
      while (readying_ != kNowhere) {
        readied_.Wait(mutex_);
      }
      end = std::exchange(ready_, std::min(ready_, begin));
      taken_ = std::min(taken_, ready_);
    }
    if (begin < end && !ZeroAgain(begin, end)) {
      may_have_hole_ = true;
      MutexLock lock(mutex_);
      is_stored_ = false;
    }
  }

  // False when there may be less space than before.
  bool ZeroAgain(std::uint64_t begin, std::uint64_t end) {
    return Uninterrupted([&] {
             return ::fallocate(by_calls_.descriptor(), FALLOC_FL_ZERO_RANGE,
                                static_cast<off_t>(begin), static_cast<off_t>(end - begin));
           }) == 0 ||
           errno == EOPNOTSUPP || errno == ENOSYS;
  }

  bool IsWorthReadying(std::uint64_t offset) const {
    return !was_synced_.load(std::memory_order_relaxed) &&
           offset >= unready_until_.load(std::memory_order_relaxed);
  }

  // Up to the next huge page, if anything is missing below `end`. Returns false at the last.
  bool ReadyMore(std::uint64_t end) FIRN_EXCLUDES(mutex_) {
    std::uint64_t begin = 0;
    {
      MutexLock lock(mutex_);
      if (!is_stored_ || ready_ >= end) {
        return false;
      }
      readying_ = begin = ready_;
    }
    const std::uint64_t zeros_end = std::min((begin / kZerosBytes + 1) * kZerosBytes, capacity());
    const bool has_room = WriteZeros(begin, zeros_end);
    {
      MutexLock lock(mutex_);
      ready_ = has_room ? zeros_end : begin;
      readying_ = kNowhere;
      readied_.NotifyAll();
    }
    for (std::uint64_t at = begin; has_room && at < zeros_end; at = SystemPageUp(at + 1)) {
      Touch(memory_ + at);
    }
    return has_room;
  }

  // Has the page mapped for stores and changes nothing, though the writer may be storing there:
  // only a zero is replaced, by itself and at once. For the language that is a race all the same,
  // and ThreadSanitizer is told to look away, which it does from the builtin alone.
  __attribute__((no_sanitize("thread"))) static void Touch(char* byte) {
    char zero = '\0';
    __atomic_compare_exchange_n(byte, &zero, '\0', false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
  }

  // A large record counts as resident memory while it is mapped, and nobody comes back to it.
  void Unmap(std::uint64_t begin, std::uint64_t end) {
    const std::uint64_t first = SystemPageUp(begin);
    const std::uint64_t last = SystemPageDown(end);
    if (first < last) {
      ::madvise(memory_ + first, last - first, MADV_DONTNEED);
    }
  }

  // Mapped pages count as resident memory. The writer does this, since Prepare may come late. Whole
  // huge pages: of a part the rest would be unmapped as well, and the writer is there.
  void UnmapLeft(std::uint64_t offset) {
    const std::uint64_t left = offset / kZerosBytes * kZerosBytes;
    if (left >= unmapped_ + std::max(kZerosBytes, capacity() / kUnmappings)) {
      ::madvise(memory_ + unmapped_, left - unmapped_, MADV_DONTNEED);
      unmapped_ = left;
    }
  }

  bool WriteZeros(std::uint64_t begin, std::uint64_t end) {
    return posix::WriteZeros(by_calls_.descriptor(), by_calls_.path(), begin, end).has_value();
  }

  WrittenLogFile by_calls_;
  char* const memory_;

  // The writer's.
  bool is_written_ = false;     // What was lent last.
  bool may_have_hole_ = false;  // Then everything is written by calls.
  int records_to_write_ = 0;    // Of any length.
  std::uint64_t taken_ = 0;     // Below it nobody else writes.
  std::uint64_t unmapped_ = 0;

  std::atomic<bool> was_synced_{false};  // Since something was lent.
  std::atomic<std::uint64_t> unready_until_{0};

  Mutex mutex_;
  ConditionVariable readied_;
  std::uint64_t ready_ FIRN_GUARDED_BY(mutex_) = 0;            // Below it, or the writer's.
  std::uint64_t readying_ FIRN_GUARDED_BY(mutex_) = kNowhere;  // Where zeros are being written.
  bool is_stored_ FIRN_GUARDED_BY(mutex_) = true;              // What was taken last.
};

// All of it; nullptr where the process may not map so much.
char* Map(int descriptor, std::uint64_t capacity) {
  void* memory = MAP_FAILED;
  posix::BetweenForks([&] {
    memory = ::mmap(nullptr, capacity, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
    if (memory != MAP_FAILED) {
      // A forked child would keep the space of the file when it is deleted.
      ::madvise(memory, capacity, MADV_DONTFORK);
    }
  });
  if (memory == MAP_FAILED) {
    return nullptr;
  }
  // Without this the first touch reads ahead, by default of some devices 8 MiB, and brings pages in
  // large folios, which a small sync then writes whole.
  ::madvise(memory, capacity, MADV_RANDOM);
  return static_cast<char*>(memory);
}

bool AllocationIsAPromise(int descriptor) {
  struct statfs status;
  if (Uninterrupted([&] { return ::fstatfs(descriptor, &status); }) != 0) {
    return false;
  }
  const auto magic = static_cast<long>(status.f_type);
  return magic == EXT4_SUPER_MAGIC || magic == TMPFS_MAGIC;
}

// Whether fallocate did it; false where the file system cannot.
Result<bool> Allocate(int descriptor, const std::string& path, int mode, std::uint64_t capacity) {
  const int result =
      Uninterrupted([&] { return ::fallocate(descriptor, mode, 0, static_cast<off_t>(capacity)); });
  if (result == 0) {
    return true;
  }
  if (errno == EOPNOTSUPP || errno == ENOSYS) {
    return false;
  }
  return SystemError("allocate", path, errno);
}

struct Allocated {
  std::string path;
  Descriptor descriptor;
  std::uint64_t capacity;
  bool by_fallocate;
};

std::unique_ptr<LogFile> Wrap(Allocated file, WalAppend way) {
  if (way == WalAppend::kMapped || (way == WalAppend::kAuto && file.by_fallocate &&
                                    AllocationIsAPromise(file.descriptor.get()))) {
    if (char* const memory = Map(file.descriptor.get(), file.capacity); memory != nullptr) {
      return std::make_unique<MappedLogFile>(std::move(file.path), std::move(file.descriptor),
                                             file.capacity, memory);
    }
  }
  return std::make_unique<WrittenLogFile>(std::move(file.path), std::move(file.descriptor),
                                          file.capacity);
}

Result<bool> Fill(int descriptor, const std::string& path, std::uint64_t capacity) {
  FIRN_TRY_ASSIGN(const bool allocated, Allocate(descriptor, path, 0, capacity));
  if (!allocated) {
    FIRN_TRY(WriteZeros(descriptor, path, 0, capacity));
  }
  return allocated;
}

// Turns the file into `capacity` zeros that survive power loss; false where the file system cannot.
Result<bool> ZeroInPlace(int descriptor, const std::string& path, std::uint64_t capacity) {
  FIRN_TRY_ASSIGN(const std::uint64_t size, SizeOf(descriptor, path));
  if (size > capacity &&
      Uninterrupted([&] { return ::ftruncate(descriptor, static_cast<off_t>(capacity)); }) != 0) {
    return SystemError("truncate", path, errno);
  }
  FIRN_TRY_ASSIGN(const bool zeroed, Allocate(descriptor, path, FALLOC_FL_ZERO_RANGE, capacity));
  if (zeroed) {
    FIRN_TRY(SyncData(descriptor, path));
  }
  return zeroed;
}

Result<void> RenameToNew(const std::string& from, const std::string& to) {
  // By its number: not every C library has the function, nor its headers the flag.
  constexpr unsigned kNoReplace = 1;
  if (::syscall(SYS_renameat2, AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), kNoReplace) == 0) {
    return {};
  }
  if (errno != EINVAL && errno != ENOSYS) {
    return SystemError("rename " + from + " to", to, errno);
  }
  // An old file system without the flag: a second name first, which never replaces one either.
  if (::link(from.c_str(), to.c_str()) != 0 || ::unlink(from.c_str()) != 0) {
    return SystemError("rename " + from + " to", to, errno);
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<LogFile>> CreateLogFile(const std::string& path, std::uint64_t capacity,
                                               WalAppend way) {
  FIRN_TRY_ASSIGN(Descriptor descriptor, OpenDescriptor("create", path, O_RDWR | O_CREAT | O_EXCL));
  auto filled = Fill(descriptor.get(), path, capacity);
  if (!filled) {
    ::unlink(path.c_str());
    return std::move(filled).error();
  }
  return Wrap({path, std::move(descriptor), capacity, *filled}, way);
}

// The zeros are durable before the new name can be: a crash leaves them under either name, never an
// old segment's records under the new one.
Result<std::unique_ptr<LogFile>> RecycleLogFile(const std::string& from, const std::string& path,
                                                std::uint64_t capacity, WalAppend way) {
  FIRN_TRY_ASSIGN(Descriptor descriptor, OpenDescriptor("recycle", from, O_RDWR));
  FIRN_TRY_ASSIGN(const bool zeroed, ZeroInPlace(descriptor.get(), from, capacity));
  if (!zeroed) {
    if (::unlink(from.c_str()) != 0) {
      return SystemError("delete", from, errno);
    }
    return CreateLogFile(path, capacity, way);
  }
  FIRN_TRY(RenameToNew(from, path));
  return Wrap({path, std::move(descriptor), capacity, true}, way);
}

}  // namespace firn::posix
