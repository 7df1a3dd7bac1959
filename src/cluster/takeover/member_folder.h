// SPDX-License-Identifier: Apache-2.0
//
// The layout of --data-dir under etcd's flags. Runbooks wipe, move and replace its folder `member`,
// and keep other files beside it, so the node's directory is inside that folder:
//
//   member/snap, member/wal   etcd's own files, if any; only read
//   member/firn               the node's directory
//   member/firn.tmp           a node that is being built; discarded at the next start
//   member/firn.new           a complete node that replaces the current one
//   member/joined-ID          empty; etcd's files have served to join the cluster with this id
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "firn/result.h"

namespace firn::cluster {

std::string MemberFolderIn(const std::string& data_directory);
std::string NodeDirectoryIn(const std::string& member_folder);
std::string EtcdDatabaseIn(const std::string& member_folder);
std::string DraftOf(const std::string& node_directory);
// What an operator deletes to discard a node. etcd's outdated files must go with it.
std::string FolderToDiscard(const std::string& node_directory);

// The marks lie beside etcd's files, so that they outlast the node's directory. A mark is durable
// once MarkAsJoined returns.
Result<void> MarkAsJoined(const std::string& node_directory, std::uint64_t cluster);
Result<std::set<std::uint64_t>> ReadJoinedClusters(const std::string& member_folder);

// These are durable once they return. A missing tree counts as removed.
Result<void> RemoveTree(const std::string& path);
Result<void> RenameTree(const std::string& from, const std::string& to);

}  // namespace firn::cluster
