// SPDX-License-Identifier: Apache-2.0
//
// The system calls on files that differ between platforms (base/platform.h). Unless noted, each
// returns 0, or -1 with errno set, and the caller retries on EINTR. What the portable form cannot
// do fails with ENOSYS, so callers take the same path as on a file system that cannot do it.
// Thread-safe.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstdint>
#include <span>

namespace firn::posix {

// Whether errno says that the system or the file system lacks an operation.
bool IsUnsupported(int error_number);

// These make data durable, including what the drive has cached. They fail rather than do less.
int SyncContent(int file);  // Covers the size too.
int SyncEntries(int directory);
int SyncFileSystem(int file);

// Starts writing a range to the device. Only a hint.
void StartWriteBack(int file, std::uint64_t offset, std::uint64_t length);

// Extends an empty file with zeros, and reserves their space without writing them.
int AllocateSpace(int file, std::uint64_t length);
// Replaces a range with unwritten zeros. It stays reserved, and extends the file if needed.
int ZeroRange(int file, std::uint64_t offset, std::uint64_t length);
// The space that an unprivileged user can still allocate.
int GetFreeBytes(const char* path, std::uint64_t& bytes);

// Like rename(2), but fails with EEXIST if `to` exists.
int RenameNoReplace(const char* from, const char* to);

// Maps a file for appends. Forked children do not inherit the mapping. Returns null on failure, and
// always in the portable form: on macOS, msync(2) is not durable and APFS copies on write.
char* MapForAppends(int file, std::uint64_t length);
// Whether stores to reserved space can never run out of space.
bool GuaranteesAllocation(int file);
// Whether syncing a block changes metadata only the first time. That is false on copy-on-write file
// systems, and assumed to be false on unknown ones.
bool OverwritesInPlace(int file);

// Whether a call may need a round trip to a server.
bool IsOnNetwork(int file);

// Sets or clears a shared lock on a range, which belongs to the open file. It never waits.
int SetRangeLock(int file, std::uint64_t begin, std::uint64_t end, bool is_locked);
// Returns the lowest offset in [begin, end) that another open file has locked. Returns `end` if
// there is none, or if the file system has no locks.
std::uint64_t FindRangeLock(int file, std::uint64_t begin, std::uint64_t end);

// Hints about reads. They never block.
void DisableReadahead(int file);
void StartReadahead(int file, std::uint64_t offset, std::uint64_t length);
// Like pread(2), but fails with EAGAIN instead of waiting for the device.
ssize_t ReadIfCached(int file, std::uint64_t offset, std::span<char> out);
// Makes reads bypass the page cache, or use it again. macOS still serves what is already cached.
int SetDirectReads(int file, bool is_direct);
// Like lseek(2) with SEEK_DATA.
off_t SeekData(int file, std::uint64_t offset);

// Like pipe(2), but both ends close on exec.
int OpenPipe(std::array<int, 2>& ends);

}  // namespace firn::posix
