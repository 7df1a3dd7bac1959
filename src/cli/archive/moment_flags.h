// SPDX-License-Identifier: Apache-2.0
//
// The flags that select a moment of an archive.
#pragma once

#include <cstdint>
#include <cstdio>
#include <string>

#include "cli/common/command_line.h"
#include "cli/common/strict_flag.h"
#include "replica/restore/moment_search.h"

namespace firn::cli {

class MomentFlags {
 public:
  // The time is given with --at or --to. `time_flag` is the one that the help names first.
  MomentFlags(const Command& command, const std::string& time_flag, const StrictFlag& strict);

  // These are for the command's action.
  bool has_any() const;
  Result<WantedMoment> Read() const;  // kInvalidArgument.
  const std::string& from() const { return from_; }
  Result<void> WarnOrStop(const FoundMoment& found, std::FILE* warnings = stderr) const;

 private:
  const Command command_;
  const StrictFlag strict_;
  const std::string time_flag_;
  const std::string& time_;
  const std::uint64_t& revision_;
  const std::uint64_t& etcd_revision_;
  const std::string& from_;
};

// Declares --from.
const std::string& FromOption(const Command& command);

}  // namespace firn::cli
