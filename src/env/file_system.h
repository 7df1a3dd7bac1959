// SPDX-License-Identifier: Apache-2.0
//
// The file system interface. All storage goes through a FileSystem: the real one
// (posix_file_system.h) or the in-memory one (volatile_file_system.h). The layers in testing/
// simulate crashes and inject faults.
//
// Paths are opaque strings joined by '/'. Any call may block on the device. Errors name the
// operation and path; the code is kNotFound, kAlreadyExists, kBusy, kNoSpace, kUnsupported, or else
// kIo. Interrupted and short transfers are retried internally. Running out of descriptors is
// transient and also returns kNoSpace. A failed sync returns kIo, even on a full disk, and must
// never be retried. A FileSystem is thread-safe; other objects are not, unless noted.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// Numbers below 2^63 that a log file can mark for its readers. The range must not be empty.
struct MarkRange {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
};

// A random-access file. Thread-safe.
class ReadableFile {
 public:
  virtual ~ReadableFile() = default;
  // Fills `out` from `offset`. Returns the bytes read: fewer than asked only at the end of the
  // file.
  virtual Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const = 0;
  virtual Result<std::uint64_t> Size() const = 0;
  // Returns the first offset >= `offset` that may hold nonzero data, or the file size if there is
  // none. Lets a reader skip allocated but unwritten space.
  virtual Result<std::uint64_t> NextData(std::uint64_t offset) const { return offset; }
  // Hints that the range will be read soon, so that the device can prefetch it. There is no other
  // readahead. Never blocks or fails.
  virtual void WillRead(std::uint64_t /*offset*/, std::uint64_t /*length*/) const {}
  // Fills `out` if that needs no wait for the device. Otherwise calls WillRead and returns false,
  // and the caller uses Read later. Also returns false after an error, which Read then reports.
  virtual bool TryRead(std::uint64_t offset, std::span<char> out) const {
    const Result<std::size_t> count = Read(offset, out);
    return count && *count == out.size();
  }
  // Returns the lowest number in `range` that a LogFile of this file has marked, or `range.end`.
  virtual Result<std::uint64_t> FindMark(MarkRange range) const { return range.end; }
};

// A sequentially written file, for tables and manifests. Appends may be buffered until Sync or
// Close; destroying the object without either drops them. The first error is sticky.
class AppendableFile {
 public:
  virtual ~AppendableFile() = default;
  virtual Result<void> Append(std::string_view bytes) = 0;
  virtual Result<void> Sync() = 0;   // Content and size survive power loss.
  virtual Result<void> Close() = 0;  // Reports errors that only closing can show.
  // Frees the descriptor of a synced file until the next write, which may then fail with kNoSpace.
  // It fails with kNotFound or kCorruption if the file has been deleted or changed meanwhile.
  virtual void ReleaseDescriptor() {}
};

// A small file rewritten in place: SUPER.
class SlottedFile {
 public:
  virtual ~SlottedFile() = default;
  virtual Result<void> Write(std::uint64_t offset, std::string_view bytes) = 0;
  virtual Result<void> Sync() = 0;
  virtual void ReleaseDescriptor() {}  // As for AppendableFile.
};

// A log segment, preallocated at its full size and filled sequentially through borrowed buffers.
//
// Lend returns a buffer of `length` bytes, valid until the next Lend; Commit adds it to the file.
// In mapped mode the buffer may be the page cache itself: stores then reach the file directly, in
// any order, and Commit does nothing. Otherwise Commit makes one system call. A single thread must
// call Lend and Commit. Sync may run concurrently and covers all earlier Commits.
//
// Prepare prefaults the region after `offset`, the writer's position, so that stores do not wait
// for memory or file pages. Call it about every kPartBytes, from one thread at a time. It blocks
// and may run concurrently with the other methods. It is best effort: it changes no readable
// content, reports no errors, and writes work without it.
class LogFile {
 public:
  static constexpr std::uint64_t kPartBytes = 2 << 20;

  virtual ~LogFile() = default;
  virtual Result<std::span<char>> Lend(std::uint64_t offset, std::size_t length) = 0;
  virtual Result<void> Commit(std::uint64_t offset, std::size_t length) = 0;
  virtual Result<void> Sync() = 0;
  virtual std::uint64_t capacity() const = 0;
  virtual void Prepare(std::uint64_t offset) { static_cast<void>(offset); }
  // Hints that a Sync follows the committed range, so that the device can begin to write it.
  virtual void WillSync(std::uint64_t /*offset*/, std::size_t /*length*/) {}
  // Sets or clears marks, which all processes see until this object or its process ends. They are
  // not stored, and never block. Does nothing on a file system that lacks them. Thread-safe.
  virtual void SetMarks(MarkRange /*range*/, bool /*is_marked*/) {}
};

// Holds an exclusive lock until destroyed.
class FileLock {
 public:
  virtual ~FileLock() = default;
};

class FileSystem {
 public:
  virtual ~FileSystem() = default;

  virtual Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) = 0;
  // Like OpenReadable, but reads come from the device and leave the page cache as it is, where the
  // system supports that. The file holds its descriptor until it is destroyed.
  virtual Result<std::unique_ptr<ReadableFile>> OpenUncached(const std::string& path) {
    return OpenReadable(path);
  }
  // The Create methods return kAlreadyExists if the file exists.
  virtual Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) = 0;
  // Opens or creates.
  virtual Result<std::unique_ptr<SlottedFile>> OpenSlotted(const std::string& path) = 0;
  // Reserves `capacity` bytes that read as zeros. If the file system honors the reservation, only
  // this call can return kNoSpace, never Commit.
  virtual Result<std::unique_ptr<LogFile>> CreateLog(const std::string& path,
                                                     std::uint64_t capacity, WalAppend mode) = 0;
  // Like CreateLog, but renames the segment `from` and reuses its space. A crash leaves zeros under
  // either name, never the old content under the new one.
  virtual Result<std::unique_ptr<LogFile>> RecycleLog(const std::string& from,
                                                      const std::string& path,
                                                      std::uint64_t capacity, WalAppend mode) = 0;

  virtual Result<void> Delete(const std::string& path) = 0;
  virtual Result<void> Link(const std::string& from, const std::string& to) = 0;
  virtual Result<std::vector<std::string>> List(const std::string& directory) = 0;  // Sorted names.
  virtual Result<void> CreateDirectory(const std::string& path) = 0;  // Also syncs its parent.
  virtual Result<void> DeleteDirectory(const std::string& path) = 0;  // Must be empty.
  // Makes earlier creates, links, renames and deletes in the directory durable.
  virtual Result<void> SyncDirectory(const std::string& path) = 0;
  // Creates the file if needed. Returns kBusy if any process, including this one, holds the lock.
  virtual Result<std::unique_ptr<FileLock>> Lock(const std::string& path) = 0;
  // Tests the lock without side effects or write permission. Also returns false if the file does
  // not exist or the lock state cannot be determined.
  virtual Result<bool> IsLocked(const std::string& path) = 0;
  // Returns the canonical path of a directory that exists or can be created. It stays valid when
  // the working directory changes.
  virtual std::string CanonicalPath(const std::string& directory) { return directory; }
  // Returns the space available to unprivileged users on the file system of `path`.
  virtual Result<std::uint64_t> FreeBytes(const std::string& path) = 0;
};

inline std::string JoinPath(std::string_view directory, std::string_view name) {
  return std::string(directory).append("/").append(name);
}

// Only for files that are known to be small.
Result<std::string> ReadWholeFile(FileSystem& files, const std::string& path);

}  // namespace firn
