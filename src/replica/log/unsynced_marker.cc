// SPDX-License-Identifier: Apache-2.0

#include "replica/log/unsynced_marker.h"

#include <algorithm>

#include "base/check.h"

namespace firn {
namespace {

constexpr std::string_view kBootMarkPrefix = "BOOT-";

Result<std::vector<std::string>> ReadMarks(FileSystem& files, const std::string& directory,
                                           std::string_view kind) {
  FIRN_TRY_ASSIGN(const auto names, files.List(directory));
  std::vector<std::string> boot_ids;
  for (const std::string& name : names) {
    if (name.starts_with(kind)) {
      boot_ids.push_back(name.substr(kind.size()));
    }
  }
  return boot_ids;
}

Result<void> SetMark(FileSystem& files, const std::string& directory, std::string_view kind,
                     const std::string& boot_id) {
  FIRN_TRY_ASSIGN(const auto marked, ReadMarks(files, directory, kind));
  const std::string prefix = JoinPath(directory, kind);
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

}  // namespace

Result<std::vector<std::string>> ReadUnsyncedMarks(FileSystem& files,
                                                   const std::string& directory) {
  return ReadMarks(files, directory, kUnsyncedMarkPrefix);
}

Result<void> MarkUnsynced(FileSystem& files, const std::string& directory,
                          const std::string& boot_id) {
  return SetMark(files, directory, kUnsyncedMarkPrefix, boot_id);
}

Result<bool> IsLogOfThisBoot(FileSystem& files, const std::string& log_directory,
                             const std::string& boot_id) {
  FIRN_TRY_ASSIGN(const auto marked, ReadMarks(files, log_directory, kBootMarkPrefix));
  return !boot_id.empty() && marked.size() == 1 && marked.front() == boot_id;
}

Result<void> MarkBootOfLog(FileSystem& files, const std::string& log_directory,
                           const std::string& boot_id) {
  const Result<void> marked = SetMark(files, log_directory, kBootMarkPrefix, boot_id);
  return !marked && marked.error().code != ErrorCode::kNoSpace ? marked : Result<void>();
}

}  // namespace firn
