// SPDX-License-Identifier: Apache-2.0
//
// Writes a small file whose readers tolerate that it is absent or torn.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "env/provisional_file.h"

namespace firn {

// Replaces the file durably, but not atomically.
inline Result<void> WriteNoteFile(FileSystem& files, const std::string& directory,
                                  const std::string& name, std::string_view bytes) {
  const std::string path = JoinPath(directory, name);
  static_cast<void>(files.Delete(path));  // If the file stays, the next call fails.
  FIRN_TRY_ASSIGN(auto created, files.CreateAppendable(path));
  ProvisionalFile file(files, path, std::move(created));
  FIRN_TRY(file.Append(bytes));
  FIRN_TRY(file.Keep());
  return files.SyncDirectory(directory);
}

}  // namespace firn
