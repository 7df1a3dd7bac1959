// SPDX-License-Identifier: Apache-2.0
//
// The signal handler removes the temporary file and re-raises the signal, so that the parent sees
// what killed the process. It makes only async-signal-safe calls.
#include "cli/common/atomic_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "base/text/hex.h"
#include "env/posix_descriptor.h"

namespace firn::cli {

namespace {

std::array<char, PATH_MAX> path_to_remove{};  // May be empty.

void RemoveTempFile(int signal) {
  ::unlink(path_to_remove.data());
  ::raise(signal);  // Delivered with the default action once this handler returns.
}

// Signals that were ignored at startup stay ignored.
void RemoveOnSignals(const std::string& temp_path) {
  path_to_remove.fill('\0');
  std::copy_n(temp_path.begin(), std::min(temp_path.size(), path_to_remove.size() - 1),
              path_to_remove.begin());
  struct sigaction action{};
  action.sa_handler = RemoveTempFile;
  action.sa_flags = static_cast<int>(SA_RESETHAND);
  sigemptyset(&action.sa_mask);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction present{};
    if (::sigaction(signal, nullptr, &present) == 0 && present.sa_handler != SIG_IGN) {
      ::sigaction(signal, &action, nullptr);
    }
  }
}

enum class Kind : std::uint8_t { kNone, kFile, kStream, kOther };

Kind KindOf(const std::string& path) {
  struct stat status{};
  if (::stat(path.c_str(), &status) != 0) {
    return Kind::kNone;
  }
  if (S_ISREG(status.st_mode)) {
    return Kind::kFile;
  }
  return S_ISFIFO(status.st_mode) || S_ISCHR(status.st_mode) ? Kind::kStream : Kind::kOther;
}

// The path through which an unnamed file can be linked without privileges.
std::string ProcPathOf(const posix::Descriptor& file) {
  return "/proc/self/fd/" + std::to_string(file.get());
}

Error AlreadyExists(const std::string& path) {
  return {ErrorCode::kAlreadyExists,
          path + ": choose another file, or use --force to overwrite it"};
}

}  // namespace

Result<AtomicFile> AtomicFile::Begin(const std::string& path, bool may_replace) {
  if (path.empty()) {
    return Error{ErrorCode::kInvalidArgument, "the file name is empty"};
  }
  AtomicFile file(path, may_replace);
  const Kind kind = KindOf(path);
  if (kind == Kind::kOther) {
    return Error{ErrorCode::kInvalidArgument, path + " is a directory or device; specify a file"};
  }
  if (kind == Kind::kStream) {
    FIRN_TRY_ASSIGN(file.file_, posix::OpenDescriptor("open", path, O_WRONLY));
    return file;
  }
  if (kind == Kind::kFile && !may_replace) {
    return AlreadyExists(path);
  }
  const std::string temp_path =
      path + "." + text::HexNumber(EntropySeed() & 0xffffffff, 8) + ".part";
  RemoveOnSignals(temp_path);
  Result<posix::Descriptor> created =
      posix::OpenDescriptor("create", posix::ParentOf(path), O_WRONLY | O_TMPFILE);
  // A name that is too long fails below, before anything is written.
  file.is_unnamed_ = created && ::access(ProcPathOf(*created).c_str(), F_OK) == 0 &&
                     ::access(temp_path.c_str(), F_OK) != 0 && errno == ENOENT;
  if (!file.is_unnamed_) {
    // The temporary path means nothing to the user.
    created = posix::OpenDescriptorAs("create", temp_path, path, O_WRONLY | O_CREAT | O_EXCL);
  }
  FIRN_TRY_ASSIGN(file.file_, std::move(created));
  file.temp_path_ = temp_path;
  return file;
}

AtomicFile::~AtomicFile() {
  if (!temp_path_.empty()) {
    ::unlink(temp_path_.c_str());
  }
}

Result<void> AtomicFile::Append(std::string_view bytes) {
  const ssize_t written = posix::TransferAll(bytes.size(), [&](std::size_t done) {
    return ::write(file_.get(), bytes.data() + done, bytes.size() - done);
  });
  if (written != static_cast<ssize_t>(bytes.size())) {
    return posix::SystemError("write", path_, written < 0 ? errno : EIO);
  }
  return {};
}

Result<void> AtomicFile::Finish() {
  if (temp_path_.empty()) {
    return file_.Close() == 0 ? Result<void>() : posix::SystemError("close", path_, errno);
  }
  FIRN_TRY(posix::SyncData(file_.get(), path_));
  if (is_unnamed_ && ::linkat(AT_FDCWD, ProcPathOf(file_).c_str(), AT_FDCWD, temp_path_.c_str(),
                              AT_SYMLINK_FOLLOW) != 0) {
    return posix::SystemError("create", path_, errno);
  }
  if (file_.Close() != 0) {
    return posix::SystemError("close", path_, errno);
  }
  if (!may_replace_ && KindOf(path_) != Kind::kNone) {
    return AlreadyExists(path_);
  }
  if (std::rename(temp_path_.c_str(), path_.c_str()) != 0) {
    return posix::SystemError("rename to", path_, errno);
  }
  temp_path_.clear();
  return posix::SyncDirectoryAt(posix::ParentOf(path_));
}

}  // namespace firn::cli
