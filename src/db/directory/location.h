// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a location that a user has named can be a database, by reading only. Every entry
// of the library and the command line asks here before it creates or locks anything.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

// Also recognizes a damaged node. `names` is the directory's listing.
bool IsNodeDirectory(FileSystem& files, const std::string& directory,
                     const std::vector<std::string>& names);

// Whether the location is the URL of a cluster. It is not if an earlier release has taken that URL
// for a path, and made a database there.
bool IsClusterUrl(const std::string& location);

// Refuses a URL (kInvalidArgument) and a node's data directory (kAlreadyExists). Without
// `may_create`, both are kNotFound. A URL that names an existing directory is always
// kInvalidArgument. A database among a node's files passes, and the result is a warning.
Result<std::optional<std::string>> CheckDatabaseLocation(const std::string& location,
                                                         bool may_create);

}  // namespace firn
