// SPDX-License-Identifier: Apache-2.0
//
// The flag with which a command takes a copy of etcd's database in place of a snapshot. It has the
// name that etcdutl gives it.
#pragma once

#include <string>

#include "cli/common/command_line.h"
#include "firn/result.h"

namespace firn::cli {

class HashCheckFlag {
 public:
  explicit HashCheckFlag(const Command& command)
      : is_skipped_(command.Flag("--skip-hash-check", "Take a file of etcd that has no checksum")) {
  }

  Result<void> Check(const std::string& path, bool has_checksum) const {
    if (has_checksum || is_skipped_) {
      return {};
    }
    return Error{ErrorCode::kInvalidArgument,
                 path +
                     " has no checksum, so it is truncated, or is a copy of etcd's database, which "
                     "lacks the writes that are only in etcd's WAL: take a snapshot, or add "
                     "--skip-hash-check"};
  }

 private:
  const bool& is_skipped_;
};

}  // namespace firn::cli
