// SPDX-License-Identifier: Apache-2.0
//
// A lock belongs to the open file description: unlike the classic record lock it also excludes a
// second opening in this process, and closing some other descriptor of the file does not drop it.
// But copies of the descriptor, which any forked process has, keep it. Therefore its owner unlocks,
// and does not leave that to the last close.
//
// What is locked lies behind all that is ever in the file: some network file systems refuse writes
// to a locked range through other descriptors. Releases that lock the whole file are excluded too.
#include "env/posix_file_lock.h"

#include <fcntl.h>
#include <unistd.h>

#include <map>
#include <utility>

#include "base/check.h"
#include "base/fork.h"
#include "base/mutex.h"
#include "env/posix_descriptor.h"

namespace firn::posix {
namespace {

using SharedDescriptor = std::shared_ptr<const Descriptor>;

struct flock FromFarBehind(short type) {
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

  // A forked child has none of the descriptors any more. One that is a copy of this process by
  // other means than fork(3) has them, but must not unlock.
  ~PosixFileLock() override {
    if (process_ == ::getpid()) {
      struct flock request = FromFarBehind(F_UNLCK);
      ::fcntl((*file_)->get(), F_OFD_SETLK, &request);  // If it fails, closing the file does it.
    }
  }
  PosixFileLock(const PosixFileLock&) = delete;
  PosixFileLock& operator=(const PosixFileLock&) = delete;

 private:
  const pid_t process_ = ::getpid();
  const ForkSafe<SharedDescriptor> file_;
};

}  // namespace

Result<std::unique_ptr<FileLock>> LockFile(const std::string& path) {
  FIRN_TRY_ASSIGN(Descriptor file, OpenDescriptor("lock", path, O_RDWR | O_CREAT));
  struct flock request = FromFarBehind(F_WRLCK);
  if (Uninterrupted([&] { return ::fcntl(file.get(), F_OFD_SETLK, &request); }) != 0) {
    if (errno == EAGAIN || errno == EACCES) {
      return Error{ErrorCode::kBusy, "lock " + path + ": held by another handle or process"};
    }
    return SystemError("lock", path, errno);
  }
  auto shared = std::make_shared<const Descriptor>(std::move(file));
  locked_files.Get().Add(ParentOf(path), shared);
  return std::unique_ptr<FileLock>(std::make_unique<PosixFileLock>(std::move(shared)));
}

// Asks whether a reader's lock would be possible, which needs no right to write. Where the file
// cannot be read or the file system knows no locks, nobody can tell.
Result<bool> IsFileLocked(const std::string& path) {
  Result<Descriptor> file = OpenDescriptor("open", path, O_RDONLY);
  if (!file) {
    return file.error().code == ErrorCode::kNoSpace ? Result<bool>(std::move(file).error()) : false;
  }
  struct flock request = FromFarBehind(F_RDLCK);
  return ::fcntl(file->get(), F_OFD_GETLK, &request) == 0 && request.l_type != F_UNLCK;
}

Result<void> SyncNamesIn(const std::string& directory) {
  Result<Descriptor> opened = OpenDescriptor("sync directory", directory, O_RDONLY | O_DIRECTORY);
  if (opened) {
    return SyncDirectory(*opened, directory);
  }
  const SharedDescriptor locked = locked_files.Get().Find(directory);
  if (opened.error().code != ErrorCode::kNoSpace || locked == nullptr) {
    return Error{ErrorCode::kIo, std::move(opened).error().context};
  }
  if (::syncfs(locked->get()) != 0) {
    return SyncError("sync directory", directory, errno);
  }
  return {};
}

}  // namespace firn::posix
