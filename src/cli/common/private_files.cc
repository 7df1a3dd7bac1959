// SPDX-License-Identifier: Apache-2.0
#include "cli/common/private_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <optional>

#include "env/posix_descriptor.h"
#include "replica/node/node_directory.h"

namespace firn::cli {

mode_t KeepNewFilesPrivate() { return ::umask(S_IRWXG | S_IRWXO); }

// Restricts the directory first, which immediately blocks access to its contents.
Result<std::size_t> RestrictToOwner(const std::string& directory) {
  struct stat status{};
  if (::stat(directory.c_str(), &status) != 0) {
    return std::size_t{0};
  }
  const bool is_shared = (status.st_mode & S_ISGID) != 0;
  const mode_t revoked = is_shared ? S_IRWXO : S_IRWXG | S_IRWXO;
  std::size_t changed = 0;
  std::optional<Error> failure;
  const auto revoke_access = [&](const std::string& path) {
    const bool exists = ::lstat(path.c_str(), &status) == 0;
    const bool has_mode = S_ISREG(status.st_mode) || S_ISDIR(status.st_mode);
    if (!exists || !has_mode || status.st_uid != ::geteuid() || (status.st_mode & revoked) == 0) {
      return;
    }
    if (::chmod(path.c_str(), status.st_mode & ALLPERMS & ~revoked) == 0) {
      ++changed;
    } else if (errno != ENOENT && !failure) {
      failure = posix::SystemError("change the permissions of", path, errno);
    }
  };
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::path top = fs::canonical(directory, error);
  if (!error) {
    revoke_access(top.string());
  }
  constexpr auto kSkip = fs::directory_options::skip_permission_denied;
  for (fs::recursive_directory_iterator entry(top, kSkip, error), end; !error && entry != end;
       entry.increment(error)) {
    if (IsIgnoredEntry(entry->path().filename().string())) {
      entry.disable_recursion_pending();
    } else {
      revoke_access(entry->path().string());
    }
  }
  if (error && error != std::errc::no_such_file_or_directory) {  // Files may vanish concurrently.
    return Error{ErrorCode::kIo, "list " + directory + ": " + error.message()};
  }
  return failure ? Result<std::size_t>(*failure) : changed;
}

}  // namespace firn::cli
