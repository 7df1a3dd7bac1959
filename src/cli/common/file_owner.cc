// SPDX-License-Identifier: Apache-2.0
#include "cli/common/file_owner.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <system_error>

#include "cli/common/paths.h"
#include "env/posix_file_system.h"
#include "replica/node/node_directory.h"

namespace firn::cli {

namespace {

// Returns 0 or an errno. Works on descriptors, because the new owner may already be able to replace
// a name with a link to one of root's files.
int ChownTree(int parent, const char* name, const FileOwner& owner) {
  const int descriptor = ::openat(parent, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (descriptor < 0) {
    return errno == ELOOP ? 0 : errno;
  }
  struct stat status{};
  int error = ::fstat(descriptor, &status) == 0 ? 0 : errno;
  DIR* const entries = S_ISDIR(status.st_mode) ? ::fdopendir(descriptor) : nullptr;
  if (S_ISDIR(status.st_mode) && entries == nullptr) {
    error = errno;
  }
  while (entries != nullptr && error == 0) {
    const dirent* entry = ::readdir(entries);
    if (entry == nullptr) {
      break;
    }
    error = IsIgnoredEntry(entry->d_name) ? 0 : ChownTree(descriptor, entry->d_name, owner);
  }
  const bool is_ours = status.st_uid == 0 &&
                       (entries != nullptr || (S_ISREG(status.st_mode) && status.st_nlink == 1));
  if (error == 0 && is_ours && ::fchown(descriptor, owner.user, owner.group) != 0) {
    error = errno;
  }
  static_cast<void>(entries != nullptr ? ::closedir(entries) : ::close(descriptor));
  return error;
}

std::set<std::string> EntriesOfRoot(const std::string& directory) {
  std::set<std::string> names;
  for (std::string& name :
       PosixFileSystem()->List(directory).value_or(std::vector<std::string>())) {
    struct stat status{};
    if (::lstat(JoinPath(directory, name).c_str(), &status) == 0 && status.st_uid == 0) {
      names.insert(std::move(name));
    }
  }
  return names;
}

}  // namespace

OwnerKeeper::OwnerKeeper(const std::string& directory)
    : directory_(ResolvePath(directory).string()), owner_(IntendedOwner(directory_, directory_)) {
  if (owner_) {
    foreign_ = EntriesOfRoot(directory_);
  }
}

OwnerKeeper::~OwnerKeeper() {
  if (!owner_) {
    return;
  }
  for (const std::string& name : EntriesOfRoot(directory_)) {
    const std::string path = JoinPath(directory_, name);
    const int error = foreign_.contains(name) ? 0 : ChownTree(AT_FDCWD, path.c_str(), *owner_);
    if (error != 0) {
      std::fprintf(stderr, "%s: cannot set the owner: %s; run 'chown --reference=%s %s'\n",
                   path.c_str(), std::generic_category().message(error).c_str(), directory_.c_str(),
                   path.c_str());
    }
  }
}

std::optional<FileOwner> IntendedOwner(const std::string& directory, const std::string& original) {
  if (::geteuid() != 0) {
    return std::nullopt;
  }
  const std::string parent = ResolvePath(directory).parent_path().string();
  for (const std::string& path : {directory, original.empty() ? parent : original}) {
    struct stat status{};
    if (::stat(path.c_str(), &status) == 0 && status.st_uid != 0) {
      return FileOwner{.user = status.st_uid, .group = status.st_gid};
    }
  }
  return std::nullopt;
}

Result<void> TransferOwnership(const std::string& directory,
                               const std::optional<FileOwner>& owner) {
  if (!owner) {
    return {};
  }
  const std::string ids = std::to_string(owner->user) + ":" + std::to_string(owner->group);
  if (const int error = ChownTree(AT_FDCWD, directory.c_str(), *owner); error != 0) {
    return Error{ErrorCode::kIo, directory + " is complete, but changing its owner failed: " +
                                     std::generic_category().message(error) + "; run 'chown -R " +
                                     ids + " " + directory + "'"};
  }
  std::fprintf(stderr, "%s: owner set to %s\n", directory.c_str(), ids.c_str());
  return {};
}

}  // namespace firn::cli
