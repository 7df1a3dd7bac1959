// SPDX-License-Identifier: Apache-2.0
//
// Infers the live tables of a damaged database from SUPER, the manifests, the log and the file
// names.
#pragma once

#include <optional>
#include <string>
#include <unordered_set>

#include "db/directory/directory.h"
#include "db/version/superblock.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

struct KnownTables {
  // The live state if is_certain. Otherwise an earlier state, or empty.
  VersionEdit live;
  bool is_certain = false;
  std::string damage;  // Empty if SUPER and the manifest are intact.
  std::optional<CleanEnd> clean_end;
  std::string recorded_options;
  std::optional<TimeRecord> time;
  std::unordered_set<TableNumber> removed;  // Removed by a recovered edit.
};

// Fails with kUnsupported or kIo. Corruption is not an error.
Result<KnownTables> FindKnownTables(FileSystem& files, const std::string& directory,
                                    const DirectoryListing& listing);

}  // namespace firn
