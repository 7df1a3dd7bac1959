// SPDX-License-Identifier: Apache-2.0
//
// POSIX log segments. Space is preallocated with fallocate(2), so later writes need no new blocks.
// Data reaches the page cache through either one system call per commit or a memory mapping. Only
// Linux maps, and only the file systems that are safe for it (file_calls.h).
//
// Segments are allocated with fallocate(2), which leaves blocks unwritten until their first sync
// and lets a mapping dirty single pages. posix_fallocate(3) may fall back to writing a byte per
// block, and a segment that is zeroed at once is cached in large folios, so that each small sync
// writes 1 MiB instead of 4 KiB. While syncs are small, the writer instead prewrites a short range
// in small pieces (prewrite_policy.h).
//
// Two kinds of records bypass the mapping and use pwrite. Large records do in unprepared space,
// where each mapped page costs a fault and is zeroed first. So do the first records after a sync:
// it write-protects the pages it wrote, so a store would fault and the next sync would have to
// protect them again. A file's first writes do too. Idle readers rely on both: only a system call
// wakes them (I-E25).
//
// Each new mapped page would stall the writer for about 5 microseconds, so Prepare readies pages
// ahead of it by writing zeros with pwrite and then touching them. The kernel caches each write in
// one folio and maps it in one fault: 2 MiB take 0.7 ms instead of 3 ms. A writer that reaches
// unprepared space zeroes a small piece itself. MADV_POPULATE_WRITE is no faster than plain stores
// and blocks mmap in all other threads.
//
// Prepared pages are dirty, so a sync covers only the range up to the last record. It still writes
// the whole folio around that record. If syncs are so frequent that this matters, prepared pages
// are dropped and preparation pauses.
//
// The zeros must never overwrite a record. A mutex-guarded offset bounds the writer's region;
// Prepare zeroes only beyond it, and a writer that catches up waits. Touching changes no data and
// runs concurrently with the writer.
//
// A mapped store cannot report an error. If the file system can run out of space in a preallocated
// file (copy-on-write, network, FUSE), the store raises SIGBUS. So kAuto maps only where allocation
// is guaranteed. XFS does not qualify: cp(1) makes reflink copies, after which a store to a shared
// block needs new space, even in the original.
#include "env/posix_file_system.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <limits>
#include <span>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "base/page.h"
#include "env/file_calls.h"
#include "env/log_buffer.h"
#include "env/posix_creation.h"
#include "env/posix_descriptor.h"
#include "env/prewrite_policy.h"

namespace firn::posix {
namespace {

// Size and alignment of each write of zeros. Larger folios save little time, and each sync makes
// the disk write one folio twice.
constexpr std::uint64_t kZerosBytes = 128 << 10;
// The same, for a writer that reaches unprepared space.
constexpr std::uint64_t kPieceBytes = 64 << 10;
// How far ahead of the writer to prepare: twice the distance between Prepare calls.
constexpr std::uint64_t kPrepareAheadBytes = 2 * LogFile::kPartBytes;
// Syncs are frequent if fewer bytes lie between them.
constexpr std::uint64_t kFrequentSyncBytes = 8 * kZerosBytes;
// Preparation pauses for this many bytes after frequent syncs.
constexpr std::uint64_t kPauseBytes = 2 * LogFile::kPartBytes;
// The writer unmaps filled pages itself once Prepare has left this many.
constexpr std::uint64_t kFilledBytesMax = 2 * LogFile::kPartBytes;
// Size range of records that use pwrite. The maximum also bounds their buffer.
constexpr std::size_t kPwriteBytesMin = 2 << 10;
constexpr std::size_t kPwriteBytesMax = 1 << 20;
// From this size, pwrite costs no more than writing zeros, so such records ask for no preparation.
constexpr std::size_t kUnpreparedBytesMin = 64 << 10;
// Records that use pwrite after a sync: enough to cover the gap between frequent syncs.
constexpr int kPwritesAfterSync = 32;
// Writes that use pwrite in a new file: the header, a marker and a record.
constexpr int kFirstPwrites = 3;

Result<void> WriteZeros(int descriptor, const std::string& path, const ZeroFill& fill) {
  // Never modified and trivially destructible, since writes may continue until the process exits.
  static char zeros[kZerosBytes];
  const std::uint64_t piece_bytes = std::min(fill.piece_bytes, kZerosBytes);
  for (std::uint64_t begin = fill.begin, piece_end = 0; begin < fill.end; begin = piece_end) {
    piece_end = std::min((begin / piece_bytes + 1) * piece_bytes, fill.end);
    FIRN_TRY(WriteAt(descriptor, path, begin, std::string_view(zeros, piece_end - begin)));
  }
  return {};
}

class PwriteLogFile final : public LogFile {
 public:
  PwriteLogFile(std::string path, Descriptor descriptor, std::uint64_t capacity)
      : path_(std::move(path)),
        descriptor_(std::move(descriptor)),
        capacity_(capacity),
        has_marks_(!IsOnNetwork(descriptor_.get())),
        prewrite_policy_(OverwritesInPlace(descriptor_.get()) ? capacity : 0) {}

  Result<std::span<char>> Lend(std::uint64_t offset, std::size_t length) override {
    PrewriteAfter(offset + length);
    buffer_.Reserve(length);
    lent_at_ = offset;
    return std::span(buffer_.data(), length);
  }

  Result<void> Commit(std::uint64_t offset, std::size_t length) override {
    return WriteAt(descriptor_.get(), path_, offset,
                   {buffer_.data() + (offset - lent_at_), length});
  }

  Result<void> Sync() override {
    prewrite_policy_.NoteSync();
    return SyncData(descriptor_.get(), path_);
  }
  std::uint64_t capacity() const override { return capacity_; }

  // It leaves an error of the device for Sync to report.
  void WillSync(std::uint64_t offset, std::size_t length) override {
    StartWriteBack(descriptor_.get(), offset, length);
  }

  void SetMarks(MarkRange range, bool is_marked) override {
    if (has_marks_) {
      SetRangeLock(descriptor_.get(), range.begin, range.end, is_marked);
    }
  }

  // Only the writer calls this, so the zeros cannot overwrite a record (I-E10). They replace zeros,
  // so a failure loses nothing.
  void PrewriteAfter(std::uint64_t record_end) {
    if (const ZeroFill fill = prewrite_policy_.NoteRecord(record_end); fill.begin < fill.end)
        [[unlikely]] {
      static_cast<void>(WriteZeros(descriptor_.get(), path_, fill).has_value());
    }
  }

  const std::string& path() const { return path_; }
  int descriptor() const { return descriptor_.get(); }

 private:
  const std::string path_;
  const Descriptor descriptor_;
  const std::uint64_t capacity_;
  const bool has_marks_;  // A round trip for each would slow every synced write.
  LogBuffer buffer_;
  std::uint64_t lent_at_ = 0;
  PrewritePolicy prewrite_policy_;
};

class MappedLogFile final : public LogFile {
 public:
  // Takes ownership of `memory`, a mapping of the whole file.
  MappedLogFile(std::string path, Descriptor descriptor, std::uint64_t capacity, char* memory)
      : pwrite_file_(std::move(path), std::move(descriptor), capacity), memory_(memory) {}
  ~MappedLogFile() override { ::munmap(memory_, capacity()); }
  MappedLogFile(const MappedLogFile&) = delete;
  MappedLogFile& operator=(const MappedLogFile&) = delete;

  Result<std::span<char>> Lend(std::uint64_t offset, std::size_t length) override {
    if (was_synced_.load(std::memory_order_relaxed)) {
      NoteSync(offset);
    }
    if (length < kUnpreparedBytesMin) {
      small_record_at_.store(offset, std::memory_order_relaxed);
    }
    uses_pwrite_ = may_have_hole_ || (length <= kPwriteBytesMax && pwrites_left_ > 0);
    if (offset + length > claimed_) [[unlikely]] {
      Claim(offset, offset + length);
    }
    if (first_pwrites_left_ > 0) [[unlikely]] {  // After Claim, since it predicts nothing.
      --first_pwrites_left_;
      uses_pwrite_ = uses_pwrite_ || length <= kPwriteBytesMax;
    }
    if (uses_pwrite_) {
      pwrites_left_ = std::max(pwrites_left_ - 1, 0);
      return pwrite_file_.Lend(offset, length);
    }
    pwrite_file_.PrewriteAfter(offset + length);
    return std::span(memory_ + offset, length);
  }

  Result<void> Commit(std::uint64_t offset, std::size_t length) override {
    committed_.store(offset + length, std::memory_order_relaxed);
    if (uses_pwrite_) {
      return pwrite_file_.Commit(offset, length);
    }
    if (length > kPwriteBytesMax) [[unlikely]] {
      Unmap(offset, offset + length);
    }
    return {};
  }
  Result<void> Sync() override {
    FIRN_TRY(has_prepared_.load(std::memory_order_relaxed) ? SyncCommitted() : pwrite_file_.Sync());
    was_synced_.store(true, std::memory_order_relaxed);
    return {};
  }
  std::uint64_t capacity() const override { return pwrite_file_.capacity(); }
  void WillSync(std::uint64_t offset, std::size_t length) override {
    pwrite_file_.WillSync(offset, length);
  }
  void SetMarks(MarkRange range, bool is_marked) override {
    pwrite_file_.SetMarks(range, is_marked);
  }

  void Prepare(std::uint64_t offset) override FIRN_EXCLUDES(mutex_) {
    UnmapFilled(committed_.load(std::memory_order_relaxed), kZerosBytes);
    while (PrepareMore(offset)) {
    }
  }

 private:
  static constexpr std::uint64_t kNowhere = std::numeric_limits<std::uint64_t>::max();

  // On Linux this is fdatasync for a range of the file, including what pwrite wrote there.
  Result<void> SyncCommitted() {
    const std::uint64_t end = committed_.load(std::memory_order_relaxed);
    if (RetryOnEintr([&] {
          return ::msync(memory_, SystemPageUp(std::max<std::uint64_t>(end, 1)), MS_SYNC);
        }) != 0) {
      return SyncError("sync", pwrite_file_.path(), errno);
    }
    return {};
  }

  void NoteSync(std::uint64_t offset) {
    was_synced_.store(false, std::memory_order_relaxed);
    pwrites_left_ = kPwritesAfterSync;
    if (offset < std::exchange(frequent_below_, offset + kFrequentSyncBytes) && !may_have_hole_) {
      paused_until_.store(offset + kPauseBytes, std::memory_order_relaxed);
      DropPrepared(offset);
    }
  }

  // Claims all prepared space for the writer, and at least the record [begin, end). Chooses pwrite
  // for a large record that is not all in prepared space.
  void Claim(std::uint64_t begin, std::uint64_t end) FIRN_EXCLUDES(mutex_) {
    FIRN_CHECK(end <= capacity(), begin, end);
    const bool is_large = end - begin >= kPwriteBytesMin && end - begin <= kPwriteBytesMax;
    // At the start of the file, it is not yet known whether the workload syncs.
    const bool wants_ready =
        !uses_pwrite_ && !is_large && begin >= kPieceBytes && ShouldPrepare(begin);
    std::uint64_t zeros = begin;
    std::uint64_t zeros_end = begin;
    {
      MutexLock lock(mutex_);
      while (zeroing_ < end) {
        zeroed_.Wait(mutex_);
      }
      zeros = std::max(begin, ready_);
      if (zeros < end && wants_ready) {
        zeros_end = std::min((zeros / kPieceBytes + 1) * kPieceBytes, capacity());
      } else if (zeros < end && is_large) {
        uses_pwrite_ = true;
      }
      ready_ = std::max({ready_, end, zeros_end});
      claimed_ = ready_;
    }
    WriteZeros(zeros, zeros_end);  // On failure, stores just fault page by page.
    UnmapFilled(begin, kFilledBytesMax);
  }

  // The writer's position and the prepared space are in large folios, which every
  // sync would write whole. Zeroing the range again drops its pages and splits the remaining
  // one. If that is unsupported, syncs just write more. If it fails, as on a full XFS disk, it may
  // leave a hole, where a store raises SIGBUS but pwrite reports ENOSPC.
  void DropPrepared(std::uint64_t offset) FIRN_EXCLUDES(mutex_) {
    const std::uint64_t begin = SystemPageUp(offset);
    std::uint64_t end = 0;
    {
      MutexLock lock(mutex_);
      while (zeroing_ != kNowhere) {
        zeroed_.Wait(mutex_);
      }
      end = std::exchange(ready_, std::min(ready_, begin));
      claimed_ = std::min(claimed_, ready_);
      has_prepared_.store(false, std::memory_order_relaxed);
    }
    if (begin < end && !ZeroAgain(begin, end)) {
      may_have_hole_ = true;
      paused_until_.store(kNowhere, std::memory_order_relaxed);
    }
  }

  // Returns false if the range may no longer be allocated.
  bool ZeroAgain(std::uint64_t begin, std::uint64_t end) {
    const int file = pwrite_file_.descriptor();
    return RetryOnEintr([&] { return ZeroRange(file, begin, end - begin); }) == 0 ||
           IsUnsupported(errno);
  }

  bool ShouldPrepare(std::uint64_t offset) const {
    return offset <= small_record_at_.load(std::memory_order_relaxed) + kPartBytes &&
           offset >= paused_until_.load(std::memory_order_relaxed);
  }

  // Prepares one folio. Returns false if no more should or can be prepared for a writer at
  // `offset`.
  bool PrepareMore(std::uint64_t offset) FIRN_EXCLUDES(mutex_) {
    const std::uint64_t end = std::min(offset + kPrepareAheadBytes, capacity());
    std::uint64_t begin = 0;
    {
      MutexLock lock(mutex_);
      if (!ShouldPrepare(offset) || ready_ >= end) {
        return false;
      }
      zeroing_ = begin = ready_;
      has_prepared_.store(true, std::memory_order_relaxed);
    }
    const std::uint64_t zeros_end = std::min((begin / kZerosBytes + 1) * kZerosBytes, capacity());
    const bool has_room = WriteZeros(begin, zeros_end);
    {
      MutexLock lock(mutex_);
      ready_ = has_room ? zeros_end : begin;
      zeroing_ = kNowhere;
      zeroed_.NotifyAll();
    }
    for (std::uint64_t at = begin; has_room && at < zeros_end; at = SystemPageUp(at + 1)) {
      FaultInPage(memory_ + at);
    }
    return has_room;
  }

  // Faults the page in for writing. Atomically replacing zero with zero is safe even if the writer
  // is storing there. It is still formally a data race: see tests/tsan_suppressions.txt.
  static void FaultInPage(char* byte) {
    char zero = '\0';
    __atomic_compare_exchange_n(byte, &zero, '\0', false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
  }

  // Unmaps records, which are never accessed again but would count as resident memory.
  void Unmap(std::uint64_t begin, std::uint64_t end) {
    const std::uint64_t first = SystemPageUp(begin);
    const std::uint64_t last = SystemPageDown(end);
    if (first < last) {
      ::madvise(memory_ + first, last - first, MADV_DONTNEED);
    }
  }

  // Unmaps the folios below `offset` to limit resident memory, if they have at least `bytes_min`.
  void UnmapFilled(std::uint64_t offset, std::uint64_t bytes_min) {
    const std::uint64_t end = offset / kZerosBytes * kZerosBytes;
    std::uint64_t begin = unmapped_.load(std::memory_order_relaxed);
    if (end >= begin + bytes_min && unmapped_.compare_exchange_strong(begin, end)) {
      Unmap(begin, end);
    }
  }

  bool WriteZeros(std::uint64_t begin, std::uint64_t end) {
    return posix::WriteZeros(pwrite_file_.descriptor(), pwrite_file_.path(),
                             {begin, end, kZerosBytes})
        .has_value();
  }

  PwriteLogFile pwrite_file_;
  char* const memory_;

  // Accessed only by the writer.
  bool uses_pwrite_ = false;          // The last lent buffer goes through pwrite.
  bool may_have_hole_ = false;        // If set, all records use pwrite.
  int pwrites_left_ = 0;              // Remaining records that use pwrite even if small.
  std::uint64_t claimed_ = 0;         // The writer owns everything below this offset.
  std::uint64_t frequent_below_ = 0;  // A sync below this offset follows the last one closely.
  int first_pwrites_left_ = kFirstPwrites;

  std::atomic<bool> was_synced_{false};  // Since the last Lend.
  std::atomic<std::uint64_t> paused_until_{0};
  std::atomic<std::uint64_t> small_record_at_{0};  // The last one below kUnpreparedBytesMin.
  std::atomic<std::uint64_t> committed_{0};        // The end of the last record.
  std::atomic<std::uint64_t> unmapped_{0};
  std::atomic<bool> has_prepared_{false};  // Prepare may have left zeros past the last record.

  Mutex mutex_;
  ConditionVariable zeroed_;
  std::uint64_t ready_ FIRN_GUARDED_BY(mutex_) = 0;           // End of prepared or claimed space.
  std::uint64_t zeroing_ FIRN_GUARDED_BY(mutex_) = kNowhere;  // Where zeros are being written.
};

// Interprets the result of AllocateSpace or ZeroRange: false if the file system lacks the call.
Result<bool> WasAllocated(int result, const std::string& path) {
  if (result != 0 && !IsUnsupported(errno)) {
    return SystemError("allocate", path, errno);
  }
  return result == 0;
}

struct Allocated {
  std::string path;
  Descriptor descriptor;
  std::uint64_t capacity;
  bool is_reserved;
};

std::unique_ptr<LogFile> Wrap(Allocated file, WalAppend mode) {
  if (mode == WalAppend::kMapped || (mode == WalAppend::kAuto && file.is_reserved &&
                                     GuaranteesAllocation(file.descriptor.get()))) {
    if (char* const memory = MapForAppends(file.descriptor.get(), file.capacity);
        memory != nullptr) {
      return std::make_unique<MappedLogFile>(std::move(file.path), std::move(file.descriptor),
                                             file.capacity, memory);
    }
  }
  return std::make_unique<PwriteLogFile>(std::move(file.path), std::move(file.descriptor),
                                         file.capacity);
}

Result<bool> Fill(int descriptor, const std::string& path, std::uint64_t capacity) {
  const int result = RetryOnEintr([&] { return AllocateSpace(descriptor, capacity); });
  FIRN_TRY_ASSIGN(const bool allocated, WasAllocated(result, path));
  if (!allocated) {
    FIRN_TRY(WriteZeros(descriptor, path, {0, capacity, kZerosBytes}));
  }
  return allocated;
}

// Durably resets the file to `capacity` zeros. Returns false if the file system cannot do that.
Result<bool> ZeroInPlace(int descriptor, const std::string& path, std::uint64_t capacity) {
  FIRN_TRY_ASSIGN(const std::uint64_t size, SizeOf(descriptor, path));
  if (size > capacity &&
      RetryOnEintr([&] { return ::ftruncate(descriptor, static_cast<off_t>(capacity)); }) != 0) {
    return SystemError("truncate", path, errno);
  }
  const int result = RetryOnEintr([&] { return ZeroRange(descriptor, 0, capacity); });
  FIRN_TRY_ASSIGN(const bool zeroed, WasAllocated(result, path));
  if (zeroed) {
    FIRN_TRY(SyncData(descriptor, path));
  }
  return zeroed;
}

Result<void> RenameToNew(const std::string& from, const std::string& to) {
  if (RenameNoReplace(from.c_str(), to.c_str()) == 0) {
    return {};
  }
  if (errno != EINVAL && errno != ENOSYS) {
    return SystemError("rename " + from + " to", to, errno);
  }
  // Fallback for old file systems: link(2) also never replaces an existing file.
  if (::link(from.c_str(), to.c_str()) != 0 || ::unlink(from.c_str()) != 0) {
    return SystemError("rename " + from + " to", to, errno);
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<LogFile>> CreateLogFile(const std::string& path, std::uint64_t capacity,
                                               WalAppend mode) {
  FIRN_TRY_ASSIGN(Descriptor descriptor,
                  CreateFileLike(DefaultModelOf(path), "create", path, O_RDWR | O_EXCL));
  auto filled = Fill(descriptor.get(), path, capacity);
  if (!filled) {
    ::unlink(path.c_str());
    return std::move(filled).error();
  }
  return Wrap({path, std::move(descriptor), capacity, *filled}, mode);
}

// Syncs the zeros before renaming, so that a crash never leaves old records under the new name.
Result<std::unique_ptr<LogFile>> RecycleLogFile(const std::string& from, const std::string& path,
                                                std::uint64_t capacity, WalAppend mode) {
  FIRN_TRY_ASSIGN(Descriptor descriptor, OpenDescriptor("recycle", from, O_RDWR));
  FIRN_TRY_ASSIGN(const bool zeroed, ZeroInPlace(descriptor.get(), from, capacity));
  if (!zeroed) {
    if (::unlink(from.c_str()) != 0) {
      return SystemError("delete", from, errno);
    }
    return CreateLogFile(path, capacity, mode);
  }
  FIRN_TRY(RenameToNew(from, path));
  return Wrap({path, std::move(descriptor), capacity, true}, mode);
}

}  // namespace firn::posix
