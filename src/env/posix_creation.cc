// SPDX-License-Identifier: Apache-2.0
#include "env/posix_creation.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

namespace firn::posix {
namespace {

// Without a model, the result grants nothing and belongs to root.
struct stat StatusOfModel(const std::string& model) {
  struct stat status{};
  if (model.empty() || ::stat(model.c_str(), &status) != 0) {
    status = {};
  }
  return status;
}

bool NeedsOwnerOf(const struct stat& model) { return model.st_uid != 0 && ::geteuid() == 0; }

// Some file systems have no owners, so a failure is no error.
void GiveToOwnerOf(const struct stat& model, const Descriptor& created) {
  [[maybe_unused]] const int ignored = ::fchown(created.get(), model.st_uid, model.st_gid);
}

}  // namespace

std::string DefaultModelOf(const std::string& path) { return JoinPath(ParentOf(path), "SUPER"); }

Result<Descriptor> CreateFileLike(const std::string& model, std::string_view operation,
                                  const std::string& path, int flags) {
  const struct stat like = StatusOfModel(model);
  const mode_t mode = S_IRUSR | S_IWUSR | (like.st_mode & (S_IRGRP | S_IROTH));
  if (NeedsOwnerOf(like)) {  // Only a file that this call has created may change its owner.
    Result<Descriptor> file = OpenDescriptor(operation, path, flags | O_CREAT | O_EXCL, mode);
    if (file) {
      GiveToOwnerOf(like, *file);
      return file;
    }
  }
  return OpenDescriptor(operation, path, flags | O_CREAT, mode);
}

Result<void> CreateDirectoryLike(const std::string& model, const std::string& path) {
  const struct stat like = StatusOfModel(model);
  const mode_t mode = S_IRWXU | (like.st_mode & (S_IRGRP | S_IXGRP | S_IROTH | S_IXOTH));
  if (::mkdir(path.c_str(), mode) != 0) {
    return SystemError("create directory", path, errno);
  }
  if (NeedsOwnerOf(like)) {
    if (const auto created = OpenDescriptor("open", path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)) {
      GiveToOwnerOf(like, *created);
    }
  }
  return {};
}

}  // namespace firn::posix
