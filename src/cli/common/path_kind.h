// SPDX-License-Identifier: Apache-2.0
//
// Recognizes what a path on the command line names, by reading only. Every command does so before
// it locks, creates, changes or advises anything there, because the path may be a typo.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::cli {

enum class PathKind : std::uint8_t {
  kMissing,
  kEmpty,           // Apart from hidden files and lost+found.
  kDatabase,        // Also a node's store, a checkpoint, or one backup of a backup folder.
  kBackupFolder,    // Written by Database::Backup.
  kNode,            // Also a damaged one.
  kUnfinishedNode,  // Holds only what joining, creating or restoring a node leaves if interrupted.
  kDemo,            // Written by `firn demo`.
  kLevelDB,
  kRocksDB,
  kEtcd,  // Written by etcd or by `firn etcd serve`.
  kOtherDirectory,
  kBackupFile,
  kEtcdSnapshot,
  kOtherFile,
};

// Whether a file that begins with these bytes is one.
bool IsEtcdSnapshot(std::string_view head);

// For an argument that cannot name a cluster. Returns kInvalidArgument if it does.
Result<void> RejectCluster(const std::string& location);

// Fails if the path cannot be read, or is a URL. db/directory/location.h has the part of this
// knowledge that the library shares.
Result<PathKind> RecognizePath(const std::string& path);

// For what a command reads. Unless the path is of the `wanted` kind, returns kNotFound, with what
// it is instead.
Result<void> RequireSource(const std::string& path, PathKind wanted);

// For a command that looks at tables, not at keys. Returns the path of a database, or of a node's
// current store. Otherwise fails like RequireSource.
Result<std::string> FindTables(const std::string& path);

// For a directory that a command fills. Returns kAlreadyExists, with what the path is, unless it is
// missing, empty or of one of the `reusable` kinds. Also applies RejectNestedDatabase.
Result<void> RequireTarget(const std::string& path, std::initializer_list<PathKind> reusable = {});

// Returns kInvalidArgument if the directory belongs to LevelDB, RocksDB or etcd.
Result<void> RejectOtherProducts(const std::string& directory);

// Rejects a node's data directory and its direct children, because writes there would bypass
// replication.
Result<void> RejectNodeDirectory(const std::string& directory);

}  // namespace firn::cli
