// SPDX-License-Identifier: Apache-2.0
// Damages the files of a simulated node (replica_testing.h), whether it is running or not.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "replica/replica_testing.h"

namespace firn {

// The paths of all files of the node whose path contains `part`, sorted.
inline std::vector<std::string> FilesOf(TestReplica& node, std::string_view part = {}) {
  std::vector<std::string> paths;
  for (const std::string& name : node.Listing()) {
    const std::string path = JoinPath("/node", name);
    if (node.disk().OpenReadable(path)) {
      paths.push_back(path);
      continue;
    }
    for (const std::string& inner : node.disk().List(path).value()) {
      paths.push_back(JoinPath(path, inner));
    }
  }
  std::erase_if(paths, [part](const std::string& path) { return path.find(part) == path.npos; });
  return paths;
}

inline std::string ContentOf(TestReplica& node, const std::string& path) {
  return ReadWholeFile(node.disk(), path).value();
}

// In place, so that open handles and hard links see it too.
inline void FlipBit(TestReplica& node, const std::string& path, std::uint64_t offset, int bit = 0) {
  const char flipped = static_cast<char>(ContentOf(node, path).at(offset) ^ (1 << bit));
  const auto file = node.disk().OpenSlotted(path).value();
  file->Write(offset, {&flipped, 1}).value();
  file->Sync().value();
  node.may_be_damaged = true;
}

// Replacing a file that the node goes on rewriting would roll it back instead, so its end is
// zeroed.
inline void TruncateFile(TestReplica& node, const std::string& path, std::uint64_t size) {
  const std::string content = ContentOf(node, path);
  if (node.is_up() && (path.ends_with("VOTE") || path.ends_with("SUPER"))) {
    const auto file = node.disk().OpenSlotted(path).value();
    file->Write(size, std::string(content.size() - size, '\0')).value();
    file->Sync().value();
  } else {
    node.disk().SetContent(path, content.substr(0, size));
  }
  node.may_be_damaged = true;
}

inline void DeleteFile(TestReplica& node, const std::string& path) {
  node.disk().Delete(path).value();
  node.disk().SyncDirectory(path.substr(0, path.rfind('/'))).value();
  node.may_be_damaged = true;
}

}  // namespace firn
