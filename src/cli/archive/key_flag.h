// SPDX-License-Identifier: Apache-2.0
//
// The flag with which commands get the key of an archive or a backup.
#pragma once

#include <string>

#include "archive/encryption/key.h"
#include "base/check.h"
#include "cli/common/command_line.h"

namespace firn::cli {

class KeyFlag {
 public:
  static constexpr const char* kName = "--archive-key-file";

  explicit KeyFlag(const Command& command)
      : command_(command),
        path_(command.Option(kName, "Encryption key (env: FIRN_ARCHIVE_KEY_FILE)")) {
    DefaultFromEnvironment("FIRN_ARCHIVE_KEY_FILE", path_);
  }

  // Call it once, because the file may be a pipe. An empty flag, as from an unset variable of a
  // script, is an error: it must not turn encryption off.
  Result<encryption::OptionalKey> Read() const {
    encryption::OptionalKey key;
    if (!path_.empty() || command_.Has(kName)) {
      FIRN_TRY_ASSIGN(key, encryption::Key::Read(path_));
    }
    return key;
  }

 private:
  const Command command_;
  std::string& path_;
};

}  // namespace firn::cli
