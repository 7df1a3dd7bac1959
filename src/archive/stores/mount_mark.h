// SPDX-License-Identifier: Apache-2.0
//
// Tells a directory store that was deleted from one whose file system is not mounted.
//
// Both look empty. The first needs a new upload, but for the second that upload would fill the disk
// below the mount point, and confirm writes that never leave the machine. They differ in the
// nearest directory that exists on the store's path. After a deletion, it is the same directory as
// before. Without the mount, it belongs to another file system. Device numbers change with each
// mount, so the mark consists of inode numbers.
//
// Like OpenDirectoryStore, these functions work on the machine's own file system. They ignore a URL
// that is not a path.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "firn/object_store.h"
#include "firn/result.h"

namespace firn {

// The inodes of the store's directory and its ancestors, up to the root of its mount.
using MountMark = std::vector<std::uint64_t>;

MountMark MarkMount(const std::string& url);
// Call for a store that has lost its objects. kUnavailable if its file system seems to be missing.
// Without a mark, an empty directory is taken for a mount point.
Result<void> CheckMount(const std::string& url, const MountMark& mark);
// Returns a store whose gets of tables fail like CheckMount, rather than with kNotFound. A missing
// mount is an outage, whereas a table that stays missing is given up.
std::shared_ptr<ObjectStore> WithMountCheck(std::shared_ptr<ObjectStore> store, MountMark mark);

}  // namespace firn
