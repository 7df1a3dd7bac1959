// SPDX-License-Identifier: Apache-2.0
#include "env/file_calls.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>

#include "base/platform.h"
#include "env/descriptor_table.h"
#include "env/posix_descriptor.h"

#if defined(__APPLE__)
#include <sys/mount.h>
#else
#include <sys/statvfs.h>
#endif

#if FIRN_LINUX_CALLS
#include <sys/syscall.h>
#include <sys/vfs.h>
#endif

namespace firn::posix {
namespace {

off_t AsOffset(std::uint64_t bytes) { return static_cast<off_t>(bytes); }

struct flock RangeLock(short type, std::uint64_t begin, std::uint64_t end) {
  struct flock lock{};
  lock.l_type = type;
  lock.l_whence = SEEK_SET;
  lock.l_start = AsOffset(begin);
  lock.l_len = AsOffset(end - begin);
  return lock;
}

// Converts the result of a call that returns its error number.
[[maybe_unused]] int ResultOf(int error_number) {
  errno = error_number;
  return error_number == 0 ? 0 : -1;
}

}  // namespace

bool IsUnsupported(int error_number) {
  constexpr int kNumbers[] = {ENOSYS, ENOTSUP, EOPNOTSUPP};  // The last two differ on macOS.
  return std::ranges::count(kNumbers, error_number) > 0;
}

int SetRangeLock(int file, std::uint64_t begin, std::uint64_t end, bool is_locked) {
  struct flock request = RangeLock(is_locked ? F_RDLCK : F_UNLCK, begin, end);
  return ::fcntl(file, F_OFD_SETLK, &request);
}

// The system names any one lock, so this searches below it again.
std::uint64_t FindRangeLock(int file, std::uint64_t begin, std::uint64_t end) {
  while (begin < end) {
    struct flock found = RangeLock(F_WRLCK, begin, end);
    if (::fcntl(file, F_OFD_GETLK, &found) != 0 || found.l_type == F_UNLCK) {
      break;
    }
    end = std::max(begin, static_cast<std::uint64_t>(found.l_start));
  }
  return end;
}

// Calls that both systems have, under different names.
#if defined(__APPLE__)

// fsync(2) leaves the data in the drive's cache.
int SyncContent(int file) { return ::fcntl(file, F_FULLFSYNC) == -1 ? -1 : 0; }
int SyncEntries(int directory) { return SyncContent(directory); }
int SyncFileSystem(int file) {
  return ResultOf(::fsync_volume_np(file, SYNC_VOLUME_FULLSYNC | SYNC_VOLUME_WAIT));
}

// statvfs(3) counts blocks in 32 bits.
int GetFreeBytes(const char* path, std::uint64_t& bytes) {
  struct statfs status{};
  const int result = ::statfs(path, &status);
  bytes = status.f_bavail * status.f_bsize;
  return result;
}

void DisableReadahead(int file) { ::fcntl(file, F_RDAHEAD, 0); }

void StartReadahead(int file, std::uint64_t offset, std::uint64_t length) {
  radvisory range{.ra_offset = AsOffset(offset),
                  .ra_count = static_cast<int>(std::min<std::uint64_t>(length, INT_MAX))};
  ::fcntl(file, F_RDADVISE, &range);
}

int SetDirectReads(int file, bool is_direct) {
  return ::fcntl(file, F_NOCACHE, is_direct ? 1 : 0) == -1 ? -1 : 0;
}

// F_PREALLOCATE leaves the size as it is.
int AllocateSpace(int file, std::uint64_t length) {
  fstore_t space{};
  space.fst_flags = F_ALLOCATEALL;
  space.fst_posmode = F_PEOFPOSMODE;
  space.fst_length = AsOffset(length);
  return ::fcntl(file, F_PREALLOCATE, &space) == -1 ? -1 : ::ftruncate(file, AsOffset(length));
}

#else

int SyncContent(int file) { return ::fdatasync(file); }
int SyncEntries(int directory) { return ::fsync(directory); }
int SyncFileSystem(int file) { return ::syncfs(file); }

int GetFreeBytes(const char* path, std::uint64_t& bytes) {
  struct statvfs status{};
  const int result = ::statvfs(path, &status);
  bytes = std::uint64_t{status.f_bavail} * status.f_frsize;
  return result;
}

void DisableReadahead(int file) { ::posix_fadvise(file, 0, 0, POSIX_FADV_RANDOM); }

void StartReadahead(int file, std::uint64_t offset, std::uint64_t length) {
  ::posix_fadvise(file, AsOffset(offset), AsOffset(length), POSIX_FADV_WILLNEED);
}

int SetDirectReads(int file, bool is_direct) {
  return ::fcntl(file, F_SETFL, is_direct ? O_DIRECT : 0);
}

int AllocateSpace(int file, std::uint64_t length) {
  return ::fallocate(file, 0, 0, AsOffset(length));
}

#endif

// Calls that only Linux has. Its constants are spelled out where musl or an old glibc lacks them.
#if FIRN_LINUX_CALLS

void StartWriteBack(int file, std::uint64_t offset, std::uint64_t length) {
  ::sync_file_range(file, AsOffset(offset), AsOffset(length), SYNC_FILE_RANGE_WRITE);
}

int ZeroRange(int file, std::uint64_t offset, std::uint64_t length) {
  constexpr int kZeroRange = 0x10;  // FALLOC_FL_ZERO_RANGE
  return ::fallocate(file, kZeroRange, AsOffset(offset), AsOffset(length));
}

int RenameNoReplace(const char* from, const char* to) {
  constexpr unsigned kNoReplace = 1;  // RENAME_NOREPLACE
  return static_cast<int>(::syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, kNoReplace));
}

char* MapForAppends(int file, std::uint64_t length) {
  void* memory = MAP_FAILED;
  WithForksBlocked([&] {
    memory = ::mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (memory != MAP_FAILED) {
      // Otherwise a forked child would keep the file's space allocated after deletion.
      ::madvise(memory, length, MADV_DONTFORK);
    }
  });
  if (memory == MAP_FAILED) {
    return nullptr;
  }
  // Disable readahead (8 MiB by default on some devices). It creates large folios, which even a
  // small sync writes whole.
  ::madvise(memory, length, MADV_RANDOM);
  return static_cast<char*>(memory);
}

namespace {

constexpr long kExt4Magic = 0xEF53;
constexpr long kTmpfsMagic = 0x01021994;
constexpr long kXfsMagic = 0x58465342;

// Returns 0 on failure.
long FileSystemMagic(int file) {
  struct statfs status;
  if (RetryOnEintr([&] { return ::fstatfs(file, &status); }) != 0) {
    return 0;
  }
  return static_cast<long>(status.f_type);
}

}  // namespace

bool GuaranteesAllocation(int file) {
  const long magic = FileSystemMagic(file);
  return magic == kExt4Magic || magic == kTmpfsMagic;
}

bool OverwritesInPlace(int file) {
  const long magic = FileSystemMagic(file);
  return magic == kExt4Magic || magic == kXfsMagic;
}

bool IsOnNetwork(int file) {
  // NFS, the two of SMB, Ceph, 9P and FUSE.
  constexpr long kMagics[] = {0x6969, 0xFF534D42, 0xFE534D42, 0x00C36400, 0x01021997, 0x65735546};
  return std::ranges::count(kMagics, FileSystemMagic(file)) > 0;
}

ssize_t ReadIfCached(int file, std::uint64_t offset, std::span<char> out) {
  const iovec buffer{.iov_base = out.data(), .iov_len = out.size()};
  return ::preadv2(file, &buffer, 1, AsOffset(offset), RWF_NOWAIT);
}

off_t SeekData(int file, std::uint64_t offset) {
  return ::lseek(file, AsOffset(offset), SEEK_DATA);
}

int OpenPipe(std::array<int, 2>& ends) { return ::pipe2(ends.data(), O_CLOEXEC); }

#else

void StartWriteBack(int /*file*/, std::uint64_t /*offset*/, std::uint64_t /*length*/) {}

int ZeroRange(int /*file*/, std::uint64_t /*offset*/, std::uint64_t /*length*/) {
  return ResultOf(ENOSYS);
}

int RenameNoReplace(const char* /*from*/, const char* /*to*/) { return ResultOf(ENOSYS); }

char* MapForAppends(int /*file*/, std::uint64_t /*length*/) { return nullptr; }
bool GuaranteesAllocation(int /*file*/) { return false; }
bool OverwritesInPlace(int /*file*/) { return false; }
bool IsOnNetwork(int /*file*/) { return false; }

ssize_t ReadIfCached(int /*file*/, std::uint64_t /*offset*/, std::span<char> /*out*/) {
  return ResultOf(ENOSYS);
}

// macOS has SEEK_DATA, but recovery would lose records if it ever took unsynced data for a hole.
off_t SeekData(int /*file*/, std::uint64_t /*offset*/) { return ResultOf(ENOSYS); }

// A program that another thread spawns in between inherits the pipe.
int OpenPipe(std::array<int, 2>& ends) {
  if (::pipe(ends.data()) != 0) {
    return -1;
  }
  for (const int end : ends) {
    ::fcntl(end, F_SETFD, FD_CLOEXEC);
  }
  return 0;
}

#endif

}  // namespace firn::posix
