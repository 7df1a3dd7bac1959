// SPDX-License-Identifier: Apache-2.0
#include "db/directory/unlocked_files.h"

#include <functional>
#include <string>
#include <utility>

#include "db/directory/explained_file.h"

namespace firn {

Result<std::unique_ptr<ReadableFile>> UnlockedFiles::OpenReadable(const std::string& path) {
  const auto explain = std::bind_front(&UnlockedFiles::Explain, shared_from_this());
  if (const auto pinned = pinned_.find(path); pinned != pinned_.end()) {
    return {std::make_unique<ExplainedFile>(pinned->second, explain)};
  }
  Result<std::unique_ptr<ReadableFile>> file = base().OpenReadable(path);
  if (!file) {
    return Explain(std::move(file).error());
  }
  return {std::make_unique<ExplainedFile>(*std::move(file), explain)};
}

}  // namespace firn
