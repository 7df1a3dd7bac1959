// SPDX-License-Identifier: Apache-2.0

#include "replica/node/unfinished_node.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"

namespace firn {

Result<std::unique_ptr<UnfinishedNode>> UnfinishedNode::Begin(NodeSetup setup,
                                                              std::uint64_t former) {
  std::unique_ptr<UnfinishedNode> node(new UnfinishedNode(std::move(setup)));
  FIRN_TRY(node->Claim(former));
  return node;
}

// NOLINTNEXTLINE(bugprone-exception-escape): Remove returns its failures; a throw is fatal.
UnfinishedNode::~UnfinishedNode() {
  if (is_claimed_ && !is_done_) {
    static_cast<void>(Remove());
  }
}

Result<void> UnfinishedNode::Claim(std::uint64_t former) {
  FileSystem& files = *setup_.environment.files;
  const std::string mark = JoinPath(setup_.directory, kRecoveredFileName);
  Result<std::vector<std::string>> names = files.List(setup_.directory);
  if (!names && names.error().code == ErrorCode::kNotFound) {
    FIRN_TRY(files.CreateDirectory(setup_.directory));
    is_created_ = true;
    names = std::vector<std::string>();
  }
  FIRN_TRY_ASSIGN(const auto present, std::move(names));
  Error taken{ErrorCode::kAlreadyExists, setup_.directory + ": directory is not empty"};
  if (std::ranges::find(present, kRecoveredFileName) == present.end() &&
      !std::ranges::all_of(present, IsIgnoredEntry)) {
    return taken;
  }
  FIRN_TRY_ASSIGN(lock_, files.Lock(mark));
  if (HasIdentity(files, setup_.directory)) {  // Another attempt may have just finished.
    return taken;
  }
  is_claimed_ = true;
  FIRN_TRY(RemoveAttempt());
  FIRN_TRY_ASSIGN(const auto file, files.OpenSlotted(mark));
  FIRN_TRY(file->Write(0, "of cluster " + FormatId(former) + "\n"));
  FIRN_TRY(file->Sync());
  return files.SyncDirectory(setup_.directory);
}

// Removes everything but the marker, starting with any IDENTITY that a failure left.
Result<void> UnfinishedNode::RemoveAttempt() const {
  FileSystem& files = *setup_.environment.files;
  FIRN_TRY_ASSIGN(const auto names, files.List(setup_.directory));
  if (std::ranges::find(names, kIdentityFileName) != names.end()) {
    FIRN_TRY(files.Delete(JoinPath(setup_.directory, kIdentityFileName)));
  }
  for (const std::string& path : {LogPath(setup_), store()}) {
    if (auto removed = RemoveDirectory(files, path);
        !removed && removed.error().code != ErrorCode::kNotFound) {
      return removed;
    }
  }
  return files.SyncDirectory(setup_.directory);
}

// Removes the marker last, so that the next attempt recognizes the leftovers if this fails.
Result<void> UnfinishedNode::Remove() {
  FileSystem& files = *setup_.environment.files;
  FIRN_TRY(RemoveAttempt());
  lock_.reset();
  FIRN_TRY(files.Delete(JoinPath(setup_.directory, kRecoveredFileName)));
  return is_created_ ? files.DeleteDirectory(setup_.directory) : Result<void>();
}

Result<Identity> UnfinishedNode::Bootstrap(NodeId node) {
  const Identity identity{.cluster = NewId(), .node = node, .directory = NewId()};
  FIRN_TRY(BootstrapFromStore(setup_, identity));
  is_done_ = true;
  return identity;
}

}  // namespace firn
