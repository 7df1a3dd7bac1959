// SPDX-License-Identifier: Apache-2.0
//
// The part of `firn restore` that reads an archive.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "archive/encryption/key.h"
#include "cli/archive/moment_flags.h"

namespace firn::cli {

class ArchiveRestoreFlags {
 public:
  ArchiveRestoreFlags(const Command& command, const StrictFlag& strict, const bool& shows_progress);

  // Creates a node from a member's archive, or a database from the library's, and returns the exit
  // code. Returns nothing if `source` may be a backup instead. `directory` is empty for --check.
  Result<std::optional<int>> RestoreIfArchive(const std::string& source,
                                              const std::string& directory,
                                              const encryption::OptionalKey& key) const;

 private:
  Result<int> RestoreMoment(const std::vector<FoundArchive>& archives, const WantedMoment& wanted,
                            const std::string& directory) const;

  const MomentFlags moment_;
  const bool& is_cold_;
  const bool& shows_progress_;
};

}  // namespace firn::cli
