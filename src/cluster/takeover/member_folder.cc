// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/member_folder.h"

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <sstream>
#include <system_error>

#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "replica/node/node_directory.h"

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

std::optional<Origin> ReadOrigin(const std::string& node_directory) {
  const auto text = ReadWholeFile(*PosixFileSystem(), JoinPath(node_directory, kOriginFileName));
  std::istringstream words(text ? *text : "");
  Origin origin;
  EtcdPosition& founder = origin.founder;
  std::string name;
  words >> name >> origin.fingerprint >> name >> std::hex >> founder.cluster >> std::dec >> name >>
      founder.applied >> name >> founder.revision;
  return words ? std::optional(origin) : std::nullopt;
}

Result<void> WriteOrigin(const std::string& node_directory, const Origin& origin) {
  const EtcdPosition& founder = origin.founder;
  return ReplaceFile(JoinPath(node_directory, kOriginFileName),
                     "database " + origin.fingerprint + "\ncluster " + FormatId(founder.cluster) +
                         "\napplied " + std::to_string(founder.applied) + "\nrevision " +
                         std::to_string(founder.revision) + "\n");
}

}  // namespace firn::cluster
