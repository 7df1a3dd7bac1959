// SPDX-License-Identifier: Apache-2.0
//
// A backup of data that has an archive key is plaintext only on request. Other copies warn (I-A28).
//
// One fact decides: whether the data's directory has the file ARCHIVE-ENCRYPTED. The library and
// local commands look for that file, and a node reports it to its clients in a trailer
// (base/archive_key_trailer.h). The key itself never travels, so a copy can be encrypted only if
// its maker was given the key too. A user may ask for plaintext, because the backup may go to an
// encrypted disk or through a pipe that encrypts.
#pragma once

#include <string>
#include <string_view>

#include "base/check.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

inline constexpr std::string_view kEncryptionMarkName = "ARCHIVE-ENCRYPTED";

inline Result<bool> HasEncryptionMark(FileSystem& files, const std::string& directory) {
  const auto mark = files.OpenReadable(JoinPath(directory, kEncryptionMarkName));
  if (!mark && mark.error().code != ErrorCode::kNotFound) {
    return mark.error();
  }
  return mark.has_value();
}

inline Result<void> WriteEncryptionMark(FileSystem& files, const std::string& directory) {
  FIRN_TRY_ASSIGN(const bool exists, HasEncryptionMark(files, directory));
  if (exists) {
    return {};
  }
  FIRN_TRY_ASSIGN(const auto mark,
                  files.CreateAppendable(JoinPath(directory, kEncryptionMarkName)));
  FIRN_TRY(mark->Sync());
  FIRN_TRY(mark->Close());
  return files.SyncDirectory(directory);
}

// A mark that cannot be read counts as present, because a needless warning does less harm.
inline bool NeedsPlaintextWarning(FileSystem& files, const std::string& directory) {
  return HasEncryptionMark(files, directory).value_or(true);
}

inline constexpr std::string_view kPlaintextDirectoryAdvice = "keep it on an encrypted disk";
inline constexpr std::string_view kPlaintextFileAdvice =
    "encrypt it yourself, or use 'firn backup --archive-key-file'";

inline std::string PlaintextWarning(const std::string& copy, std::string_view advice) {
  return copy + " is not encrypted, although its data has an archive key: " + std::string(advice);
}

}  // namespace firn
