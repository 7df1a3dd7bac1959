// SPDX-License-Identifier: Apache-2.0
//
// The one switch that turns a command's doubts into errors. A doubt is about a result that may be
// right, but may also be a mistake. The command warns and goes on, because scripts that rely on
// that result must keep working (docs/guarantees.md).
#pragma once

#include <cstdio>
#include <string>

#include "cli/common/command_line.h"
#include "cli/common/notation.h"
#include "firn/result.h"

namespace firn::cli {

class StrictFlag {
 public:
  explicit StrictFlag(const Command& command)
      : command_(command.name()),
        is_set_(command.Flag("--strict", "Stop instead of warning of a possible mistake")) {}

  bool is_set() const { return is_set_; }

  // `doubt` names the cause, and the flag that settles it. It must read well as a warning and as
  // an error.
  Result<void> WarnOrStop(const std::string& doubt, std::FILE* warnings = stderr) const {
    if (is_set_) {
      return Error(ErrorCode::kInvalidArgument, doubt);
    }
    std::fprintf(warnings, "firn %s: warning: %s\n", command_.c_str(),
                 EscapeMessage(doubt).c_str());
    return {};
  }

 private:
  const std::string command_;
  const bool& is_set_;
};

}  // namespace firn::cli
