// SPDX-License-Identifier: Apache-2.0

#include "replica/log/unsynced_marker.h"

#include <algorithm>

#include "base/check.h"

namespace firn {

Result<std::vector<std::string>> ReadUnsyncedMarks(FileSystem& files,
                                                   const std::string& directory) {
  FIRN_TRY_ASSIGN(const auto names, files.List(directory));
  std::vector<std::string> boot_ids;
  for (const std::string& name : names) {
    if (name.starts_with(kUnsyncedMarkPrefix)) {
      boot_ids.push_back(name.substr(kUnsyncedMarkPrefix.size()));
    }
  }
  return boot_ids;
}

Result<void> MarkUnsynced(FileSystem& files, const std::string& directory,
                          const std::string& boot_id) {
  FIRN_TRY_ASSIGN(const auto marked, ReadUnsyncedMarks(files, directory));
  const std::string prefix = JoinPath(directory, kUnsyncedMarkPrefix);
  if (!boot_id.empty() && std::ranges::find(marked, boot_id) == marked.end()) {
    FIRN_TRY_ASSIGN(const auto file, files.CreateAppendable(prefix + boot_id));
    FIRN_TRY(file->Close());
    FIRN_TRY(files.SyncDirectory(directory));
  }
  for (const std::string& other : marked) {
    if (other != boot_id || other.empty()) {
      FIRN_TRY(files.Delete(prefix + other));
    }
  }
  return marked.empty() ? Result<void>() : files.SyncDirectory(directory);
}

}  // namespace firn
