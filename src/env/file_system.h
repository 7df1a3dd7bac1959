// SPDX-License-Identifier: Apache-2.0
//
// The seam to files. Everything Firn stores goes through a FileSystem: the machine's own
// (posix_file_system.h), one in memory that can be cloned as a crash would leave it
// (memory_file_system.h), or one that fails on command (faulty_file_system.h).
//
// Paths are opaque strings joined by '/'. All calls may block on the device. Errors are kNotFound,
// kAlreadyExists, kBusy, kNoSpace, kUnsupported, else kIo, and name the operation and the path.
// Interrupted and short transfers are completed inside. kNoSpace is also what opening fails with
// when descriptors have run out: it passes. A failed sync is kIo, also for want of space, and
// final: callers never retry one. Unless said otherwise, an object is used by one thread at a time
// and a FileSystem by any.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// --- File system.

// Read at any offset. Thread-safe.
class ReadableFile {
 public:
  virtual ~ReadableFile() = default;
  // Fills `out` from `offset`. Returns the bytes read: fewer than asked only at the end of the
  // file.
  virtual Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const = 0;
  virtual Result<std::uint64_t> Size() const = 0;
  // The first offset from `offset` on where something but zeros may stand; the size when there is
  // none. Lets a reader pass over space that is allocated and was never written.
  virtual Result<std::uint64_t> NextData(std::uint64_t offset) const { return offset; }
  // Says that `length` bytes from `offset` on will be read soon, so that the device can fetch them
  // meanwhile. Nothing else is read ahead. Never waits, and never fails.
  virtual void WillRead(std::uint64_t offset, std::uint64_t length) const {
    static_cast<void>(offset);
    static_cast<void>(length);
  }
};

// A file written from its start to its end: tables and manifests. Appended bytes may wait in a
// buffer and are the file's from Sync or Close on; destruction without either drops them. The first
// error stays: every later call returns it.
class AppendableFile {
 public:
  virtual ~AppendableFile() = default;
  virtual Result<void> Append(std::string_view bytes) = 0;
  virtual Result<void> Sync() = 0;   // Content and size survive power loss.
  virtual Result<void> Close() = 0;  // Reports errors that only closing can show.
  // Frees the descriptor of a synced file until the next write, which may then fail with kNoSpace.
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

// A log segment: allocated once at its full size, filled from front to back through lent memory.
//
// Lend gives `length` bytes to write to; they are the file's from Commit on. On the mapped way the
// span may be the page cache itself: its bytes belong to the file as they are stored, in no order,
// and Commit does nothing. Else, and always on the write way, Commit makes one system call. A span
// holds until the next Lend. Lend and Commit belong to one thread; Sync may run in another at the
// same time and covers every Commit that happened before it was called.
//
// Prepare makes what is behind `offset`, where the writer is, ready for what will be lent there, so
// that stores need not wait for pages of memory and of the file. Worth a call every kPartBytes. Any
// thread, one at a time, beside all of the others; blocks. It changes nothing that can be read and
// reports nothing: what is not ready, Lend and the stores do as if nobody had asked.
class LogFile {
 public:
  static constexpr std::uint64_t kPartBytes = 2 << 20;

  virtual ~LogFile() = default;
  virtual Result<std::span<char>> Lend(std::uint64_t offset, std::size_t length) = 0;
  virtual Result<void> Commit(std::uint64_t offset, std::size_t length) = 0;
  virtual Result<void> Sync() = 0;
  virtual std::uint64_t capacity() const = 0;
  virtual void Prepare(std::uint64_t offset) { static_cast<void>(offset); }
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
  // Each create fails with kAlreadyExists when there is a file of that name.
  virtual Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) = 0;
  // Opens or creates.
  virtual Result<std::unique_ptr<SlottedFile>> OpenSlotted(const std::string& path) = 0;
  // Allocates `capacity` bytes that read as zeros; the disk can hold them from then on (kNoSpace
  // comes from here, never from Commit, where the file system keeps that promise).
  virtual Result<std::unique_ptr<LogFile>> CreateLog(const std::string& path,
                                                     std::uint64_t capacity, WalAppend way) = 0;
  // The same, reusing the space of the segment `from`, which ceases to exist under its name. A
  // crash leaves zeros under either name, never the old content under the new one.
  virtual Result<std::unique_ptr<LogFile>> RecycleLog(const std::string& from,
                                                      const std::string& path,
                                                      std::uint64_t capacity, WalAppend way) = 0;

  virtual Result<void> Delete(const std::string& path) = 0;
  virtual Result<void> Link(const std::string& from, const std::string& to) = 0;
  virtual Result<std::vector<std::string>> List(const std::string& directory) = 0;  // Sorted names.
  virtual Result<void> CreateDirectory(const std::string& path) = 0;  // Also syncs its parent.
  virtual Result<void> DeleteDirectory(const std::string& path) = 0;  // Must be empty.
  // Names created, linked, renamed and deleted in it so far survive power loss.
  virtual Result<void> SyncDirectory(const std::string& path) = 0;
  // Makes the file if there is none. kBusy when another lock, of this process or another, is held.
  virtual Result<std::unique_ptr<FileLock>> Lock(const std::string& path) = 0;
  // Whether anybody holds one. Changes nothing and needs no right to write. False, too, where there
  // is no such file, and where nobody can tell.
  virtual Result<bool> IsLocked(const std::string& path) = 0;
  // The one name of a directory that is there or may be made, whatever the ways to say it. It stays
  // right when the process changes its working directory.
  virtual std::string WholeName(const std::string& directory) { return directory; }
  // Bytes that ordinary users may still write to the file system of `path`.
  virtual Result<std::uint64_t> FreeBytes(const std::string& path) = 0;
};

inline std::string JoinPath(std::string_view directory, std::string_view name) {
  return std::string(directory).append("/").append(name);
}

// The whole content; for files that are known to be small.
Result<std::string> ReadWholeFile(FileSystem& files, const std::string& path);

// --- Provisional file.
//
// A file that is being written and goes again unless it is kept: whoever fails before the end
// leaves nothing behind. Not thread-safe, but may be handed to another thread.

class ProvisionalFile {
 public:
  // `files` outlives the object.
  ProvisionalFile(FileSystem& files, std::string path, std::unique_ptr<AppendableFile> file)
      : files_(&files), path_(std::move(path)), file_(std::move(file)) {}
  ~ProvisionalFile() { Abandon(); }
  ProvisionalFile(ProvisionalFile&&) = default;
  ProvisionalFile& operator=(ProvisionalFile&& other) noexcept {
    std::swap(files_, other.files_);
    std::swap(path_, other.path_);
    std::swap(file_, other.file_);
    return *this;
  }
  ProvisionalFile(const ProvisionalFile&) = delete;
  ProvisionalFile& operator=(const ProvisionalFile&) = delete;

  // Neither kept nor abandoned nor moved away.
  bool is_open() const { return file_ != nullptr; }
  Result<void> Append(std::string_view bytes) { return file_->Append(bytes); }

  // Syncs and closes the file, which stays then. Blocks on the disk. After an error it still goes.
  Result<void> Keep() {
    FIRN_TRY(file_->Sync());
    FIRN_TRY(file_->Close());
    file_.reset();
    return {};
  }

  // Closes and deletes it; harmless afterwards. Nobody can act on a failure here: whoever names
  // files this way looks for those left behind.
  void Abandon() {
    if (file_ != nullptr) {
      static_cast<void>(file_->Close());
      file_.reset();
      static_cast<void>(files_->Delete(path_));
    }
  }

 private:
  FileSystem* files_;
  std::string path_;
  std::unique_ptr<AppendableFile> file_;
};

// --- Two slot file.
//
// A small file that is changed as a whole and always has an old or a new content: two slots are
// written in turn, each with a generation and a checksum, so that a torn write leaves the other
// one. No file is renamed into place. What stands in a slot its owner says
// (docs/format/manifest.md, docs/format/raft-log.md).

inline constexpr std::size_t kSlotBytes = 4096;

struct SlotFormat {
  std::string_view name;   // Of the file, for errors.
  std::string_view magic;  // Eight bytes.
  std::uint32_t version = 1;
  std::size_t field_bytes = 0;  // Of what the owner keeps.
};

struct Slot {
  std::uint64_t generation = 0;
  std::string_view fields;
  std::uint32_t checksum = 0;
};

// One slot as it stands on disk, kSlotBytes long. Zeros follow the checksum, at
// SlotHeadBytes(format).
std::string EncodeSlot(const SlotFormat& format, std::uint64_t generation, std::string_view fields,
                       std::size_t slot_index);
std::size_t SlotHeadBytes(const SlotFormat& format);
// Nothing when the checksum is wrong; kUnsupported when a newer version wrote it.
Result<std::optional<Slot>> DecodeSlot(const SlotFormat& format, std::string_view bytes,
                                       std::size_t slot_index);

class TwoSlotFile {
 public:
  // A slot of a generation, in its place.
  using Encoder = std::function<std::string(std::uint64_t generation, std::size_t slot_index)>;

  struct Newest {
    std::string bytes;
    std::size_t slot_index = 0;
  };
  // The whole slot that counts. kNotFound, kCorruption when no slot is good, kUnsupported, kIo.
  static Result<Newest> Read(FileSystem& files, const std::string& path, const SlotFormat& format);

  // Makes the file if there is none; `generation` is that of the slot that counts, 0 without one.
  static Result<std::unique_ptr<TwoSlotFile>> Open(FileSystem& files, const std::string& path,
                                                   std::uint64_t generation);

  // Durable once this returns; blocks on the disk. After kNoSpace either this or the slot before
  // counts until a later call succeeds. One thread at a time.
  Result<void> Write(const Encoder& encode);
  void ReleaseDescriptor() { file_->ReleaseDescriptor(); }

 private:
  TwoSlotFile(std::unique_ptr<SlottedFile> file, std::uint64_t generation)
      : file_(std::move(file)), generation_(generation) {}

  const std::unique_ptr<SlottedFile> file_;
  std::uint64_t generation_;
};

}  // namespace firn
