// SPDX-License-Identifier: Apache-2.0
//
// The empty file with which a directory remembers that its data is archived with a key. The store
// cannot tell: it may be new, or have lost its objects. A person deletes the file to allow
// plaintext uploads.
#pragma once

#include <string>
#include <string_view>

#include "db/directory/plaintext_warning.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

// Each put fails with this error if the directory has the mark, but was opened without a key.
inline Error PlaintextRefusal(const std::string& directory) {
  return {
      ErrorCode::kInvalidArgument,
      directory +
          ": its data has had an archive key, but no key was given: pass --archive-key-file, or in "
          "a program the archive's key; to upload plaintext, delete " +
          JoinPath(directory, kEncryptionMarkName) + ", in a cluster on every member"};
}

}  // namespace firn
