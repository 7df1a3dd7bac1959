// SPDX-License-Identifier: Apache-2.0
//
// Builds the first node of a new cluster from a backup stream. It verifies every byte before use
// and every table once written, and opens the store before the directory becomes a node. Until then
// the directory is an UnfinishedNode (unfinished_node.h). The backup of an embedded database
// becomes a database in the same way, through a RestoreDirectory.
//
// Preserves values, revisions and sessions. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "archive/restore/restore_directory.h"
#include "firn/result.h"
#include "replica/backup/backup_format.h"
#include "replica/backup/backup_reader.h"
#include "replica/node/node_directory.h"
#include "replica/node/unfinished_node.h"
#include "replica/types/identity.h"

namespace firn {

class Restoration final : private BackupReader::Visitor {
 public:
  // The target directory must be absent or empty. It is untouched until the backup's header
  // arrives, and is cleaned up unless Finish succeeds. `name` labels the backup in errors.
  Restoration(NodeSetup to, std::string name)
      : to_(std::move(to)), reader_(std::move(name), *this) {}
  Restoration(const Restoration&) = delete;
  Restoration& operator=(const Restoration&) = delete;

  // Fails like BackupReader::Take, or with kAlreadyExists (the directory is not empty), kIo or
  // kNoSpace. Errors are final.
  Result<void> Take(std::string_view bytes) { return reader_.Take(bytes); }
  // Ends the input and returns the new node's identity. kCorruption if the backup is truncated or
  // its store is corrupt.
  Result<Identity> Finish();
  // Replaces Finish if the head is that of a database.
  Result<void> FinishDatabase();

  const BackupReader& reader() const { return reader_; }

 private:
  Result<void> OnHead(const BackupHead& head) override;
  Result<void> OnFile(const std::string& name, std::uint64_t size) override;
  Result<void> OnPart(std::string_view bytes) override;
  Result<void> OnFileEnd() override;

  const NodeSetup to_;
  BackupReader reader_;
  std::unique_ptr<UnfinishedNode> target_;  // One of these two is set.
  std::unique_ptr<RestoreDirectory> database_;
  std::string store_;  // The directory that gets the files.
  std::string name_;   // The file being written.
  std::unique_ptr<AppendableFile> file_;
};

}  // namespace firn
