// SPDX-License-Identifier: Apache-2.0
//
// The POSIX FileSystem, including file locks and appendable and slotted files.
#include "env/posix_file_system.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/fork.h"
#include "base/mutex.h"
#include "env/descriptor_table.h"
#include "env/file_calls.h"
#include "env/file_system.h"
#include "env/posix_creation.h"
#include "env/posix_descriptor.h"

namespace firn::posix {
namespace {

// File locks ensure that only one process writes to a directory. Thread-safe.
//
// Uses open file description (OFD) locks, which Linux and macOS have. Unlike classic record locks,
// they also exclude a second open in this process, and survive closing another descriptor for the
// file. A forked process's copy of the descriptor would keep the lock held, so the owner unlocks
// explicitly.
//
// The locked range lies far beyond the end of the file, because some network file systems reject
// writes to it through other descriptors. It still conflicts with releases that lock the whole
// file.

using SharedDescriptor = std::shared_ptr<const Descriptor>;

struct flock LockRangeBeyondEof(short type) {
  struct flock request{};
  request.l_type = type;
  request.l_whence = SEEK_SET;
  request.l_start = off_t{1} << 40;
  return request;
}

// The descriptor of one locked file in each directory that this process has locked.
class LockedFiles {
 public:
  void Add(const std::string& directory, const SharedDescriptor& file) {
    MutexLock lock(mutex_);
    std::erase_if(files_, [](const auto& entry) { return entry.second.expired(); });
    files_[directory] = file;
  }

  // Null if the directory is not locked.
  SharedDescriptor Find(const std::string& directory) {
    MutexLock lock(mutex_);
    const auto found = files_.find(directory);
    return found == files_.end() ? nullptr : found->second.lock();
  }

 private:
  Mutex mutex_;
  std::map<std::string, std::weak_ptr<const Descriptor>> files_ FIRN_GUARDED_BY(mutex_);
};

constinit OncePerProcess<LockedFiles> locked_files;

class PosixFileLock final : public FileLock {
 public:
  explicit PosixFileLock(SharedDescriptor file) : file_(std::move(file)) {}

  // A forked child has already closed the descriptor. A process cloned by other means than fork(3)
  // still has it, but must not unlock.
  ~PosixFileLock() override {
    if (process_ == ::getpid()) {
      struct flock request = LockRangeBeyondEof(F_UNLCK);
      ::fcntl((*file_)->get(), F_OFD_SETLK, &request);  // On failure, closing the file unlocks it.
    }
  }
  PosixFileLock(const PosixFileLock&) = delete;
  PosixFileLock& operator=(const PosixFileLock&) = delete;

 private:
  const pid_t process_ = ::getpid();
  const ForkSafe<SharedDescriptor> file_;
};

constexpr std::size_t kAppendBufferBytes = 64 << 10;
constexpr std::uint64_t kWriteBackBytes = 1 << 20;

// A descriptor for writing that can be closed between uses and reopened by path.
class ReopenableDescriptor {
 public:
  explicit ReopenableDescriptor(Descriptor descriptor) : descriptor_(std::move(descriptor)) {}

  int get() const { return descriptor_.get(); }
  int Close() { return descriptor_.valid() ? descriptor_.Close() : 0; }

  void Release() {
    if (!descriptor_.valid()) {
      return;
    }
    released_ = IdentityOf(descriptor_);
    if (released_) {
      descriptor_.Close();
    }
  }

  Result<void> Reopen(const std::string& path) {
    if (!released_) {
      return {};
    }
    FIRN_TRY_ASSIGN(Descriptor reopened, OpenDescriptor("open", path, O_WRONLY));
    if (IdentityOf(reopened) != released_) {
      return Error{ErrorCode::kCorruption,
                   path + ": file was replaced or truncated while the database was open"};
    }
    descriptor_ = std::move(reopened);
    released_.reset();
    return {};
  }

 private:
  // The size catches a new file that reuses the inode number.
  using Identity = std::pair<ino_t, off_t>;
  static std::optional<Identity> IdentityOf(const Descriptor& descriptor) {
    struct stat status;
    return ::fstat(descriptor.get(), &status) == 0
               ? std::optional(Identity(status.st_ino, status.st_size))
               : std::nullopt;
  }

  Descriptor descriptor_;
  std::optional<Identity> released_;
};

// Buffers small appends and starts writeback every MiB, so that the final sync has little left to
// write. The first error is sticky, because later writes would leave a hole.
class PosixAppendableFile final : public AppendableFile {
 public:
  PosixAppendableFile(std::string path, Descriptor descriptor)
      : path_(std::move(path)), descriptor_(std::move(descriptor)) {
    buffer_.reserve(kAppendBufferBytes);
  }

  Result<void> Append(std::string_view bytes) override {
    if (buffer_.size() + bytes.size() <= kAppendBufferBytes && !failure_) {
      buffer_.append(bytes);
      return {};
    }
    FIRN_TRY(WriteBuffer());
    if (bytes.size() < kAppendBufferBytes) {
      buffer_.append(bytes);
      return {};
    }
    return Write(bytes);
  }

  Result<void> Sync() override {
    FIRN_TRY(WriteBuffer());
    return RecordFailure(SyncData(descriptor_.get(), path_));
  }

  Result<void> Close() override {
    FIRN_TRY(WriteBuffer());
    if (descriptor_.Close() != 0 && errno != EINTR) {
      return RecordFailure(SystemError("close", path_, errno));
    }
    return {};
  }

  void ReleaseDescriptor() override { descriptor_.Release(); }

 private:
  Result<void> WriteBuffer() {
    Result<void> written = Write(buffer_);
    buffer_.clear();
    return written;
  }

  Result<void> Write(std::string_view bytes) {
    if (failure_) {
      return *failure_;
    }
    FIRN_TRY(RecordFailure(descriptor_.Reopen(path_)));
    FIRN_TRY(RecordFailure(WriteAt(descriptor_.get(), path_, size_, bytes)));
    size_ += bytes.size();
    if (size_ - write_back_from_ >= kWriteBackBytes) {
      StartWriteBack(descriptor_.get(), write_back_from_, size_ - write_back_from_);
      write_back_from_ = size_;
    }
    return {};
  }

  Result<void> RecordFailure(Result<void> result) {
    if (!result && !failure_) {
      failure_ = result.error();
    }
    return result;
  }

  const std::string path_;
  ReopenableDescriptor descriptor_;
  std::string buffer_;
  std::uint64_t size_ = 0;
  std::uint64_t write_back_from_ = 0;
  std::optional<Error> failure_;
};

class PosixSlottedFile final : public SlottedFile {
 public:
  PosixSlottedFile(std::string path, Descriptor descriptor)
      : path_(std::move(path)), descriptor_(std::move(descriptor)) {}

  Result<void> Write(std::uint64_t offset, std::string_view bytes) override {
    FIRN_TRY(descriptor_.Reopen(path_));
    return WriteAt(descriptor_.get(), path_, offset, bytes);
  }
  Result<void> Sync() override {
    FIRN_TRY(descriptor_.Reopen(path_));
    return SyncData(descriptor_.get(), path_);
  }
  void ReleaseDescriptor() override { descriptor_.Release(); }

 private:
  const std::string path_;
  ReopenableDescriptor descriptor_;
};

class PosixFiles final : public FileSystem {
 public:
  explicit PosixFiles(std::string model = {}) : model_(std::move(model)) {}

  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override {
    return OpenReadableFile(path);
  }

  Result<std::unique_ptr<ReadableFile>> OpenUncached(const std::string& path) override {
    return OpenDirectFile(path);
  }

  Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) override {
    FIRN_TRY_ASSIGN(Descriptor descriptor, CreateFile("create", path, O_WRONLY | O_EXCL));
    return {std::make_unique<PosixAppendableFile>(path, std::move(descriptor))};
  }

  Result<std::unique_ptr<SlottedFile>> OpenSlotted(const std::string& path) override {
    FIRN_TRY_ASSIGN(Descriptor descriptor, CreateFile("open", path, O_WRONLY));
    return {std::make_unique<PosixSlottedFile>(path, std::move(descriptor))};
  }

  Result<std::unique_ptr<LogFile>> CreateLog(const std::string& path, std::uint64_t capacity,
                                             WalAppend mode) override {
    return CreateLogFile(path, capacity, mode);
  }

  Result<std::unique_ptr<LogFile>> RecycleLog(const std::string& from, const std::string& path,
                                              std::uint64_t capacity, WalAppend mode) override {
    return RecycleLogFile(from, path, capacity, mode);
  }

  Result<void> Delete(const std::string& path) override {
    return Check(::unlink(path.c_str()), "delete", path);
  }

  Result<void> Link(const std::string& from, const std::string& to) override {
    return Check(::link(from.c_str(), to.c_str()), "link " + from + " to", to);
  }

  Result<std::vector<std::string>> List(const std::string& directory) override;

  Result<void> CreateDirectory(const std::string& path) override {
    FIRN_TRY(CreateDirectoryLike(model_, path));
    Result<void> synced = SyncDirectoryAt(ParentOf(path));
    if (!synced) {
      ::rmdir(path.c_str());  // Otherwise a retry would find that it already exists.
    }
    return synced;
  }

  Result<void> DeleteDirectory(const std::string& path) override {
    return Check(::rmdir(path.c_str()), "delete directory", path);
  }

  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    FIRN_TRY_ASSIGN(Descriptor file, CreateFile("lock", path, O_RDWR));
    struct flock request = LockRangeBeyondEof(F_WRLCK);
    if (RetryOnEintr([&] { return ::fcntl(file.get(), F_OFD_SETLK, &request); }) != 0) {
      if (errno == EAGAIN || errno == EACCES) {
        return Error{ErrorCode::kBusy, "lock " + path + ": held by another handle or process"};
      }
      return SystemError("lock", path, errno);
    }
    auto shared = std::make_shared<const Descriptor>(std::move(file));
    locked_files.Get().Add(ParentOf(path), shared);
    return {std::make_unique<PosixFileLock>(std::move(shared))};
  }

  // Probes for a read lock, which needs no write permission. Returns false if the file is
  // unreadable or the file system does not support locks.
  Result<bool> IsLocked(const std::string& path) override {
    Result<Descriptor> file = OpenDescriptor("open", path, O_RDONLY);
    if (!file) {
      return file.error().code == ErrorCode::kNoSpace ? Result<bool>(std::move(file).error())
                                                      : false;
    }
    struct flock request = LockRangeBeyondEof(F_RDLCK);
    return ::fcntl(file->get(), F_OFD_GETLK, &request) == 0 && request.l_type != F_UNLCK;
  }

  // A failed sync is final, so if the process is out of descriptors, this syncs the whole file
  // system through the descriptor of a lock in the directory.
  Result<void> SyncDirectory(const std::string& directory) override {
    Result<Descriptor> opened = OpenDescriptor("sync directory", directory, O_RDONLY | O_DIRECTORY);
    if (opened) {
      return posix::SyncDirectory(*opened, directory);
    }
    const SharedDescriptor locked = locked_files.Get().Find(directory);
    if (opened.error().code != ErrorCode::kNoSpace || locked == nullptr) {
      return Error{ErrorCode::kIo, std::move(opened).error().context};
    }
    if (SyncFileSystem(locked->get()) != 0) {
      return SyncError("sync directory", directory, errno);
    }
    return {};
  }

  std::string CanonicalPath(const std::string& directory) override {
    return CanonicalPathOf(directory);
  }

  Result<std::uint64_t> FreeBytes(const std::string& path) override {
    std::uint64_t bytes = 0;
    FIRN_TRY(
        Check(RetryOnEintr([&] { return GetFreeBytes(path.c_str(), bytes); }), "statvfs", path));
    return bytes;
  }

 private:
  static Result<void> Check(int result, std::string_view operation, const std::string& path) {
    if (result != 0) {
      return SystemError(operation, path, errno);
    }
    return {};
  }

  Result<Descriptor> CreateFile(std::string_view operation, const std::string& path,
                                int flags) const {
    return CreateFileLike(model_.empty() ? DefaultModelOf(path) : model_, operation, path, flags);
  }

  const std::string model_;  // If empty, files have their default model, and directories none.
};

Result<std::vector<std::string>> PosixFiles::List(const std::string& directory) {
  FIRN_TRY_ASSIGN(Descriptor descriptor, OpenDescriptor("list", directory, O_RDONLY | O_DIRECTORY));
  const auto close = [](DIR* stream) {
    CloseInTable(::dirfd(stream), [stream] { return ::closedir(stream); });
  };
  const std::unique_ptr<DIR, decltype(close)> stream(::fdopendir(descriptor.get()), close);
  if (stream == nullptr) {
    return SystemError("list", directory, errno);
  }
  descriptor.Release();  // The stream owns it now.
  std::vector<std::string> names;
  errno = 0;
  while (const dirent* entry = ::readdir(stream.get())) {
    const std::string_view name = entry->d_name;
    if (name != "." && name != "..") {
      names.emplace_back(name);
    }
    errno = 0;
  }
  if (errno != 0) {
    return SystemError("list", directory, errno);
  }
  std::sort(names.begin(), names.end());
  return names;
}

}  // namespace

std::shared_ptr<FileSystem> FileSystemWithModel(std::string model) {
  return std::make_shared<PosixFiles>(std::move(model));
}

}  // namespace firn::posix

namespace firn {

std::shared_ptr<FileSystem> PosixFileSystem() {
  struct Shared {
    std::shared_ptr<FileSystem> files = std::make_shared<posix::PosixFiles>();
  };
  static constinit OncePerProcess<Shared> shared;
  return shared.Get().files;
}

Result<void> ReplaceFile(const std::string& path, std::string_view content,
                         std::optional<mode_t> mode) {
  const std::string draft = path + ".new";
  // The draft is a new file that never has more permissions than `mode`, so no other user has it
  // open.
  if (::unlink(draft.c_str()) != 0 && errno != ENOENT) {
    return posix::SystemError("create", draft, errno);
  }
  {
    FIRN_TRY_ASSIGN(const posix::Descriptor file,
                    posix::OpenDescriptor("create", draft, O_WRONLY | O_CREAT | O_EXCL,
                                          mode.value_or(S_IRUSR | S_IWUSR)));
    if (mode && ::fchmod(file.get(), *mode) != 0) {
      return posix::SystemError("change the permissions of", draft, errno);
    }
    FIRN_TRY(posix::WriteAt(file.get(), draft, 0, content));
    FIRN_TRY(posix::SyncData(file.get(), draft));
  }
  if (std::rename(draft.c_str(), path.c_str()) != 0) {
    return posix::SystemError("rename to", path, errno);
  }
  return posix::SyncDirectoryAt(posix::ParentOf(path));
}

}  // namespace firn
