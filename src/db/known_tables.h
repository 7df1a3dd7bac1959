// SPDX-License-Identifier: Apache-2.0
//
// Which tables of a damaged database count, as far as SUPER, the manifests, the log and the names
// of the files tell together.
#pragma once

#include <optional>
#include <string>
#include <unordered_set>

#include "db/directory_listing.h"
#include "db/version/manifest.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

struct KnownTables {
  // All that counts, where that is certain. Else as of some earlier moment, or nothing.
  VersionEdit live;
  bool is_certain = false;
  std::string damage;  // Of SUPER or the manifest; empty when both are whole.
  std::optional<CleanEnd> clean_end;
  std::unordered_set<TableNumber> removed;  // By an edit that is known.
};

// kUnsupported, kIo. Damage is no error.
Result<KnownTables> FindKnownTables(FileSystem& files, const std::string& directory,
                                    const DirectoryListing& listing);

}  // namespace firn
