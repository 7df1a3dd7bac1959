// SPDX-License-Identifier: Apache-2.0
//
// Where directories lie that are named on the command line.
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <optional>
#include <string>

#include "firn/result.h"

namespace firn::cli {

// --- Places.

// As the system names it, so that "data", "./data/" and a link to it are one place.
std::filesystem::path PlaceOf(const std::string& path);

bool IsWithin(const std::filesystem::path& inner, const std::filesystem::path& outer);

// Whether it is the data directory of a node. It holds more than a database, and its cluster has
// all of it.
bool IsNode(const std::filesystem::path& directory);

// Refuses the data directory of a node and what is in it: the other nodes would not have what is
// written there.
Result<void> RequireNoNode(const std::string& directory);

// --- Ownership.
//
// Operators restore, recover, repair and import as root, but the service that opens the result runs
// as another user.

struct FileOwner {
  uid_t user = 0;
  gid_t group = 0;
};

// Who should own a data directory that root is about to fill: the first owner other than root of
// the directory itself, of the `original` that it is made from, or else, if there is no original,
// of its parent. Nothing if the process is not root.
std::optional<FileOwner> IntendedOwner(const std::string& directory,
                                       const std::string& original = {});

// Gives the directory and root's files in it to `owner`, if there is one. Skips links, hidden files
// and lost+found. `directory` was resolved (PlaceOf) before it was filled. The error says how to
// finish by hand.
Result<void> TransferOwnership(const std::string& directory, const std::optional<FileOwner>& owner);

}  // namespace firn::cli
