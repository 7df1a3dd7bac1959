// SPDX-License-Identifier: Apache-2.0
#include "cli/private_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <optional>

#include "env/posix_descriptor.h"

namespace firn::cli {
namespace {

namespace fs = std::filesystem;

constexpr mode_t kPermissions = 07777;

class Closer {
 public:
  explicit Closer(mode_t taken) : taken_(taken) {}

  void Close(const std::string& path) {
    struct stat status{};
    const bool is_there = ::lstat(path.c_str(), &status) == 0;
    const bool has_mode = S_ISREG(status.st_mode) || S_ISDIR(status.st_mode);
    if (!is_there || !has_mode || status.st_uid != ::geteuid() || (status.st_mode & taken_) == 0) {
      return;
    }
    if (::chmod(path.c_str(), status.st_mode & kPermissions & ~taken_) == 0) {
      ++closed_;
    } else if (errno != ENOENT && !failure_) {
      failure_ = posix::SystemError("change the permissions of", path, errno);
    }
  }

  Result<std::size_t> End() const { return failure_ ? Result<std::size_t>(*failure_) : closed_; }

 private:
  const mode_t taken_;
  std::size_t closed_ = 0;
  std::optional<Error> failure_;
};

}  // namespace

mode_t KeepNewFilesPrivate() { return ::umask(S_IRWXG | S_IRWXO); }

void KeepNewFilesAsPrivateAs(const std::string& directory) {
  struct stat status{};
  if (::stat(directory.c_str(), &status) == 0 && (status.st_mode & S_IRWXO) == 0) {
    KeepNewFilesPrivate();
  }
}

// The directory first: from then on nobody else reaches what is in it.
Result<std::size_t> CloseToOthers(const std::string& directory) {
  struct stat status{};
  if (::stat(directory.c_str(), &status) != 0) {
    return std::size_t{0};
  }
  const bool is_shared = (status.st_mode & S_ISGID) != 0;
  Closer closer(is_shared ? S_IRWXO : S_IRWXG | S_IRWXO);
  std::error_code error;
  const fs::path top = fs::canonical(directory, error);
  if (!error) {
    closer.Close(top.string());
  }
  constexpr auto kSkip = fs::directory_options::skip_permission_denied;
  for (fs::recursive_directory_iterator entry(top, kSkip, error), end; !error && entry != end;
       entry.increment(error)) {
    closer.Close(entry->path().string());
  }
  if (error && error != std::errc::no_such_file_or_directory) {  // Files come and go meanwhile.
    return Error{ErrorCode::kIo, "list " + directory + ": " + error.message()};
  }
  return closer.End();
}

}  // namespace firn::cli
