// SPDX-License-Identifier: Apache-2.0
#include "archive/stores/mount_mark.h"

#include <sys/stat.h>

#include <cstddef>
#include <filesystem>
#include <optional>
#include <system_error>

#include "archive/stores/directory_store.h"

namespace firn {
namespace {

std::optional<struct stat> StatusOfPath(const std::filesystem::path& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0 ? std::optional(status) : std::nullopt;
}

}  // namespace

MountMark MarkMount(const std::string& url) {
  MountMark mark;
  const auto store = url.starts_with('/') ? StatusOfPath(url) : std::nullopt;
  std::filesystem::path path = url;
  for (auto status = store; status && status->st_dev == store->st_dev;
       status = StatusOfPath(path)) {
    mark.push_back(status->st_ino);
    if (!path.has_relative_path()) {
      break;
    }
    path = path.parent_path();
  }
  return mark;
}

Result<void> CheckMount(const std::string& url, const MountMark& mark) {
  if (!url.starts_with('/')) {
    return {};
  }
  std::filesystem::path nearest = url;
  std::size_t height = 0;
  for (; !StatusOfPath(nearest) && nearest.has_relative_path(); ++height) {
    nearest = nearest.parent_path();
  }
  const auto status = StatusOfPath(nearest);
  std::error_code ignored;
  const bool is_mounted = mark.empty()
                              ? !std::filesystem::is_empty(nearest, ignored)
                              : status && height < mark.size() && mark[height] == status->st_ino;
  if (is_mounted || StatusOfPath(nearest / kDraftsFolder)) {
    return {};
  }
  return Error{ErrorCode::kUnavailable,
               url +
                   ": the archive has disappeared, and its file system seems not to be mounted: "
                   "mount it. If the archive is lost, create the directory " +
                   JoinPath(url, kDraftsFolder) + " to upload it again"};
}

}  // namespace firn
