// SPDX-License-Identifier: Apache-2.0
//
// Hands a new directory to the user who will open it. Operators restore, recover, repair and import
// as root, but the service that opens the result runs as another user.
#pragma once

#include <sys/types.h>

#include <optional>
#include <set>
#include <string>

#include "firn/result.h"

namespace firn::cli {

struct FileOwner {
  uid_t user = 0;
  gid_t group = 0;
};

// Picks the owner for a data directory that root is about to fill. This is the first non-root owner
// of the directory itself, or of its source `original` (its parent if there is no source). Returns
// nullopt unless running as root.
std::optional<FileOwner> IntendedOwner(const std::string& directory,
                                       const std::string& original = {});

// Chowns the directory and root's files in it to `owner`, if set. Skips links, hidden files and
// lost+found. Resolve `directory` (ResolvePath) before filling it. The error says how to finish by
// hand.
Result<void> TransferOwnership(const std::string& directory, const std::optional<FileOwner>& owner);

// If root writes to another user's database, the files that it adds must stay that user's. The
// destructor hands them over, however the command ends, and warns if it cannot.
class OwnerKeeper {
 public:
  explicit OwnerKeeper(const std::string& directory);
  ~OwnerKeeper();
  OwnerKeeper(const OwnerKeeper&) = delete;
  OwnerKeeper& operator=(const OwnerKeeper&) = delete;

 private:
  const std::string directory_;
  const std::optional<FileOwner> owner_;
  std::set<std::string> foreign_;  // What root owned there before.
};

}  // namespace firn::cli
