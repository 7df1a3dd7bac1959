// SPDX-License-Identifier: Apache-2.0
//
// The layout of --data-dir under etcd's flags. Runbooks wipe, move and replace its folder `member`,
// and keep other files beside it, so the node's directory is inside that folder:
//
//   member/snap, member/wal   etcd's own files, if any; only read
//   member/firn               the node's directory
//   member/firn.tmp           a node that is being built; discarded at the next start
//   member/firn.new           a complete node that replaces the current one
#pragma once

#include <optional>
#include <string>

#include "cluster/takeover/takeover_rules.h"
#include "firn/result.h"

namespace firn::cluster {

std::string MemberFolderIn(const std::string& data_directory);
std::string NodeDirectoryIn(const std::string& member_folder);
std::string EtcdDatabaseIn(const std::string& member_folder);
std::string DraftOf(const std::string& node_directory);
// What an operator deletes to discard a node. etcd's outdated files must go with it.
std::string FolderToDiscard(const std::string& node_directory);

// These are durable once they return. A missing tree counts as removed.
Result<void> RemoveTree(const std::string& path);
Result<void> RenameTree(const std::string& from, const std::string& to);

// The file ORIGIN of a node that has taken etcd's data over (docs/format/raft-log.md).
struct Origin {
  std::string fingerprint;  // Of etcd's database in this member's folder.
  EtcdPosition founder;     // The data that the cluster began with.
};
// Returns nullopt if the file is missing or unreadable.
std::optional<Origin> ReadOrigin(const std::string& node_directory);
Result<void> WriteOrigin(const std::string& node_directory, const Origin& origin);

}  // namespace firn::cluster
