// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/member_folder.h"

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "base/check.h"
#include "base/text/hex.h"
#include "env/file_system.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "replica/types/identity.h"

namespace firn::cluster {

namespace {

constexpr std::string_view kJoinedPrefix = "joined-";

}  // namespace

std::string MemberFolderIn(const std::string& data_directory) {
  return JoinPath(data_directory, "member");
}

std::string NodeDirectoryIn(const std::string& member_folder) {
  return JoinPath(member_folder, "firn");
}

std::string EtcdDatabaseIn(const std::string& member_folder) {
  return JoinPath(member_folder, "snap/db");
}

std::string DraftOf(const std::string& node_directory) { return node_directory + ".tmp"; }

std::string FolderToDiscard(const std::string& node_directory) {
  return node_directory.ends_with(NodeDirectoryIn(MemberFolderIn("")))
             ? posix::ParentOf(node_directory)
             : node_directory;
}

Result<void> MarkAsJoined(const std::string& node_directory, std::uint64_t cluster) {
  return ReplaceFile(JoinPath(posix::ParentOf(node_directory), kJoinedPrefix) + FormatId(cluster),
                     "");
}

Result<std::set<std::uint64_t>> ReadJoinedClusters(const std::string& member_folder) {
  FIRN_TRY_ASSIGN(const auto names, PosixFileSystem()->List(member_folder));
  std::set<std::uint64_t> clusters;
  for (const std::string& name : names) {
    if (name.starts_with(kJoinedPrefix)) {
      clusters.insert(text::ParseHexNumber(name.substr(kJoinedPrefix.size())).value_or(0));
    }
  }
  return clusters;
}

Result<void> RemoveTree(const std::string& path) {
  std::error_code error;
  const std::uintmax_t removed = std::filesystem::remove_all(path, error);
  if (error) {
    return posix::SystemError("remove", path, error.value());
  }
  return removed == 0 ? Result<void>() : posix::SyncDirectoryAt(posix::ParentOf(path));
}

Result<void> RenameTree(const std::string& from, const std::string& to) {
  if (std::rename(from.c_str(), to.c_str()) != 0) {
    return posix::SystemError("rename to", to, errno);
  }
  return posix::SyncDirectoryAt(posix::ParentOf(to));
}

}  // namespace firn::cluster
