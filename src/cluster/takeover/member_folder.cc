// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/member_folder.h"

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>

#include "env/file_system.h"
#include "env/posix_descriptor.h"

namespace firn::cluster {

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
