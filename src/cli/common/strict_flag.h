// SPDX-License-Identifier: Apache-2.0
//
// The switch that stops a command at a warning. A command warns only if its result is right, and
// docs/reference/warnings.md gives the reason for each warning. A doubt about the result is an
// error with or without this switch.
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
      : command_(command.name()), is_set_(command.Flag("--strict", "Stop at a warning too")) {}

  bool is_set() const { return is_set_; }

  // `warning` must also read well as an error.
  Result<void> WarnOrStop(const std::string& warning, std::FILE* warnings = stderr) const {
    if (is_set_) {
      return Error(ErrorCode::kInvalidArgument, warning);
    }
    std::fprintf(warnings, "firn %s: warning: %s\n", command_.c_str(),
                 EscapeMessage(warning).c_str());
    return {};
  }

 private:
  const std::string command_;
  const bool& is_set_;
};

}  // namespace firn::cli
