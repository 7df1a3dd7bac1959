// SPDX-License-Identifier: Apache-2.0
#include "db/directory/location.h"

#include <algorithm>
#include <string_view>

#include "base/check.h"
#include "db/directory/directory_format.h"
#include "db/version/superblock.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "env/url.h"

namespace firn {
namespace {

// The entries of a node's directory (docs/internals/format/raft-log.md).
constexpr std::string_view kNodeIdentityName = "IDENTITY";
constexpr std::string_view kNodeLogName = "raft";
constexpr std::string_view kNodeStorePrefix = "store-";
// Where `firn etcd serve` keeps its node below etcd's data directory.
constexpr std::string_view kEtcdNodePath = "member/firn";

std::vector<std::string> NamesIn(FileSystem& files, const std::string& directory) {
  return files.List(directory).value_or(std::vector<std::string>());
}

bool HasNodeIdentity(FileSystem& files, const std::string& directory) {
  return FileStartsWith(files, JoinPath(directory, kNodeIdentityName), "FIRNNODE");
}

bool IsNodeStoreName(std::string_view name) {
  return name.size() > kNodeStorePrefix.size() && name.starts_with(kNodeStorePrefix) &&
         name.find_first_not_of("0123456789", kNodeStorePrefix.size()) == std::string_view::npos;
}

// A node does not log writes in its store, and keeps rows of its own among the keys.
Result<void> RejectNodeStore(FileSystem& files, const std::string& location) {
  const std::string path = files.CanonicalPath(location);
  const std::string node = posix::ParentOf(path);
  if (!IsNodeStoreName(path.substr(path.rfind('/') + 1)) ||
      !IsNodeDirectory(files, node, NamesIn(files, node))) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument,
               location + " belongs to a node, and lacks the writes that only the Raft log has: " +
                   "run the node and use a client, or salvage the rest with 'firn repair " +
                   location + " --to NEW'"};
}

}  // namespace

// RocksDB has a file named IDENTITY too, so the name alone is not evidence enough.
bool IsNodeDirectory(FileSystem& files, const std::string& directory,
                     const std::vector<std::string>& names) {
  const auto has = [&names](std::string_view name) { return std::ranges::count(names, name) > 0; };
  const auto is_firns = [&](std::string_view name) {
    const std::string path = JoinPath(directory, name);
    return FormatOf(files, path, NamesIn(files, path)) == DirectoryFormat::kFirn;
  };
  const bool has_log = has(kNodeLogName) && is_firns(kNodeLogName);
  const bool has_store = std::ranges::any_of(
      names, [&](const std::string& name) { return IsNodeStoreName(name) && is_firns(name); });
  return has(kNodeIdentityName) ? has_log || has_store || HasNodeIdentity(files, directory)
                                : has_log && has_store;
}

bool IsClusterUrl(const std::string& location) {
  return HasClusterScheme(location) && NamesIn(*PosixFileSystem(), location).empty();
}

Result<void> RejectNestedDatabase(const std::string& location) {
  FileSystem& files = *PosixFileSystem();
  const std::string parent = posix::ParentOf(location);
  if (FormatOf(files, parent, {std::string(kSuperFileName)}) != DirectoryFormat::kFirn ||
      files.List(location)) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument,
               location + ": would be a new database inside another: for a keyspace, open " +
                   parent + " and call keyspace(NAME), or pass --keyspace NAME to a command; " +
                   "for a separate database, create its directory first"};
}

Result<std::optional<std::string>> CheckDatabaseLocation(const std::string& location,
                                                         bool may_create) {
  FileSystem& files = *PosixFileSystem();
  FIRN_TRY(RequireLocalPath(files, location));
  FIRN_TRY(RejectNodeStore(files, location));
  FIRN_TRY(may_create ? RejectNestedDatabase(location) : Result<void>());
  // Listing the tables of a large database would be slow.
  const bool has_database = files.OpenReadable(JoinPath(location, kSuperFileName)).has_value();
  const auto is_node = [&](const std::string& path) {
    return has_database ? HasNodeIdentity(files, path)
                        : IsNodeDirectory(files, path, NamesIn(files, path));
  };
  if (!is_node(location) && !is_node(JoinPath(location, kEtcdNodePath))) {
    return std::optional<std::string>();
  }
  if (has_database) {
    return std::optional(location +
                         ": opens a separate database among a node's files, which has none of the "
                         "node's keys; move it elsewhere with a checkpoint");
  }
  return Error{may_create ? ErrorCode::kAlreadyExists : ErrorCode::kNotFound,
               location +
                   ": no database found: it is a node's data directory; run the node, and "
                   "reach its keys through a client, or copy them with 'firn dump'"};
}

}  // namespace firn
