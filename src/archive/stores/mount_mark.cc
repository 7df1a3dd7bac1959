// SPDX-License-Identifier: Apache-2.0
#include "archive/stores/mount_mark.h"

#include <sys/stat.h>

#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "archive/stores/archive_marks.h"
#include "archive/stores/directory_store.h"
#include "base/check.h"

namespace firn {
namespace {

std::optional<struct stat> StatusOfPath(const std::filesystem::path& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0 ? std::optional(status) : std::nullopt;
}

// A bind mount may have the device number of its parent. Renaming "." always fails, but Linux first
// checks that both paths are on one mount.
bool IsMountRoot(const std::filesystem::path& path) {
  return !path.has_relative_path() ||
         (std::rename((path / ".").c_str(), (path.parent_path() / ".").c_str()) != 0 &&
          errno == EXDEV);
}

class MountCheckedStore final : public ObjectStore {
 public:
  MountCheckedStore(std::shared_ptr<ObjectStore> store, MountMark mark)
      : store_(std::move(store)), mark_(std::move(mark)) {}

  Result<void> Put(std::string_view name, const ObjectContent& content,
                   Overwrite overwrite) override {
    return store_->Put(name, content, overwrite);
  }
  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override {
    Result<std::string> bytes = store_->Get(name, offset, length);
    if (!bytes && bytes.error().code == ErrorCode::kNotFound && name.starts_with("tables/")) {
      FIRN_TRY(CheckMount(LocationOf(*store_), mark_));
    }
    return bytes;
  }
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override {
    return store_->List(prefix, after, limit);
  }
  Result<void> Delete(std::string_view name) override { return store_->Delete(name); }
  std::string Url() const override { return store_->Url(); }

 private:
  const std::shared_ptr<ObjectStore> store_;
  const MountMark mark_;
};

}  // namespace

MountMark MarkMount(const std::string& url) {
  MountMark mark;
  const auto store = url.starts_with('/') ? StatusOfPath(url) : std::nullopt;
  std::filesystem::path path = url;
  for (auto status = store; status && status->st_dev == store->st_dev;
       status = StatusOfPath(path)) {
    mark.push_back(status->st_ino);
    if (IsMountRoot(path)) {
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
  const auto is_marked = [&mark](const std::filesystem::path& path, std::size_t index) {
    const auto status = StatusOfPath(path);
    return status && index < mark.size() && mark[index] == status->st_ino;
  };
  // The mark has the parent only if the store's own directory was no mount point.
  const bool is_recreated = height == 0 && is_marked(nearest.parent_path(), 1);
  std::error_code ignored;
  const bool is_mounted = mark.empty() ? !std::filesystem::is_empty(nearest, ignored)
                                       : is_marked(nearest, height) || is_recreated;
  if (is_mounted || StatusOfPath(nearest / kDraftsFolder) ||
      StatusOfPath(JoinPath(url, kArchiveMarkerObject))) {
    return {};
  }
  return Error{ErrorCode::kUnavailable,
               url +
                   ": the archive has disappeared, and its file system seems not to be mounted: "
                   "mount it. If the archive is lost, create the directory " +
                   JoinPath(url, kDraftsFolder) + " with mode 700 to upload it again"};
}

std::shared_ptr<ObjectStore> WithMountCheck(std::shared_ptr<ObjectStore> store, MountMark mark) {
  return std::make_shared<MountCheckedStore>(std::move(store), std::move(mark));
}

}  // namespace firn
