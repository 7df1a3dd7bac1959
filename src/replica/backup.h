// SPDX-License-Identifier: Apache-2.0
// Streams a backup of a node's applied state, and restores a backup as a new cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "db/engine.h"
#include "firn/result.h"
#include "replica/backup/backup_format.h"
#include "replica/checkpoint_transfer.h"
#include "replica/identity.h"
#include "replica/node_directory.h"
#include "replica/recovery.h"

namespace firn {

// Reads a backup from a checkpoint in the node's directory. The checkpoint's tables are hard links
// and use disk space only as compaction replaces them, so the caller may read slowly. At most one
// part is in memory.
//
// The destructor removes the checkpoint. After a crash, OpenNode does (node_directory.h).

class BackupSource {
 public:
  // `directory` and `cluster` are the node's. Blocks until the memtables are flushed. Fails like
  // Engine::Checkpoint.
  static Result<std::unique_ptr<BackupSource>> Begin(Engine& engine, const std::string& directory,
                                                     std::uint64_t cluster);
  ~BackupSource();
  BackupSource(const BackupSource&) = delete;
  BackupSource& operator=(const BackupSource&) = delete;

  // Returns the next bytes (up to kBackupPartBytesMax plus framing), or an empty string at the end.
  // Verifies each table before its first part. kCorruption if the node's data is corrupt, which
  // ends the backup; kIo.
  Result<std::string> Next();

 private:
  BackupSource(std::shared_ptr<FileSystem> files, std::string path)
      : files_(std::move(files)), path_(std::move(path)) {}

  const std::shared_ptr<FileSystem> files_;
  const std::string path_;  // The checkpoint's directory.
  BackupHead head_;
  std::vector<ListedFile> listing_;
  BackupWriter writer_;
  bool has_begun_ = false;
  bool has_ended_ = false;
  std::size_t at_ = 0;                  // Index into listing_.
  std::unique_ptr<ReadableFile> file_;  // Null between files.
  std::uint64_t offset_ = 0;            // In the file.
};

// Builds the first node of a new cluster from a backup stream. It verifies every byte before use
// and every table once written, and opens the store before the directory becomes a node. Until then
// the directory is an UnfinishedNode (recovery.h).
//
// Preserves values, revisions and sessions. Not thread-safe.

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

  const BackupReader& reader() const { return reader_; }

 private:
  Result<void> OnHead(const BackupHead& head) override;
  Result<void> OnFile(const std::string& name, std::uint64_t size) override;
  Result<void> OnPart(std::string_view bytes) override;
  Result<void> OnFileEnd() override;

  const NodeSetup to_;
  BackupReader reader_;
  std::unique_ptr<UnfinishedNode> target_;
  std::string name_;  // The file being written.
  std::unique_ptr<AppendableFile> file_;
};

}  // namespace firn
