// SPDX-License-Identifier: Apache-2.0
#include "db/follow/pinned_files.h"

#include <utility>

#include "base/check.h"
#include "db/directory/explained_file.h"

namespace firn {

Result<std::shared_ptr<const void>> PinnedFiles::Pin(const std::string& path) {
  FIRN_TRY_ASSIGN(std::shared_ptr<ReadableFile> file, base().OpenReadable(path));
  MutexLock lock(mutex_);
  if (pinned_.size() >= sweep_at_) {
    std::erase_if(pinned_, [](const auto& entry) { return entry.second.expired(); });
    sweep_at_ = 2 * pinned_.size() + 1;
  }
  std::weak_ptr<ReadableFile>& entry = pinned_[path];
  if (std::shared_ptr<const void> earlier = entry.lock()) {
    return earlier;
  }
  entry = file;
  return std::shared_ptr<const void>(std::move(file));
}

Result<std::unique_ptr<ReadableFile>> PinnedFiles::OpenReadable(const std::string& path) {
  std::shared_ptr<ReadableFile> file;
  {
    MutexLock lock(mutex_);
    if (const auto found = pinned_.find(path); found != pinned_.end()) {
      file = found->second.lock();
    }
  }
  if (file == nullptr) {
    return base().OpenReadable(path);
  }
  const auto explain = [path](Error error) {
    if (error.code != ErrorCode::kNotFound) {
      return error;
    }
    return Error{ErrorCode::kBusy,
                 path +
                     ": deleted by the writer, and this reader has too few descriptors to keep "
                     "it open: catch up and read again, and raise the limit (ulimit -n)"};
  };
  return {std::make_unique<ExplainedFile>(std::move(file), explain)};
}

}  // namespace firn
