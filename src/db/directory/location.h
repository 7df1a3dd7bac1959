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

// Whether the location is the URL of a cluster. A URL that also names a local directory with
// content has two meanings, so it is left to RequireLocalPath, which refuses it.
bool IsClusterUrl(const std::string& location);

// Returns kInvalidArgument for a missing directory whose parent is a database. Such a path, as in
// "shop.db/prices", is how a cluster's URL names a keyspace.
Result<void> RejectNestedDatabase(const std::string& location);

// Refuses a URL, a node's store and, with `may_create`, a nested database (kInvalidArgument). A
// node's data directory is kAlreadyExists, or kNotFound without `may_create`. A database among a
// node's files passes, and the result is a warning.
Result<std::optional<std::string>> CheckDatabaseLocation(const std::string& location,
                                                         bool may_create);

}  // namespace firn
