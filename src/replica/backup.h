// SPDX-License-Identifier: Apache-2.0
//
// A backup of what a node has applied, part by part. It stands on a checkpoint in the directory of
// the node: its tables are hard links, so that it takes disk space only as compaction replaces
// them, and whoever takes the parts may take them slowly. At most one part is in memory.
//
// The checkpoint goes with this object. What a node that was killed has left of one is removed when
// the node is opened (node_directory.h).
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
#include "replica/identity.h"
#include "replica/node_directory.h"
#include "replica/recovery.h"

namespace firn {

// --- Backup source.

class BackupSource {
 public:
  // `directory` is the node's, `cluster` whose data it has. Blocks until memtables are in tables.
  // As Engine::Checkpoint.
  static Result<std::unique_ptr<BackupSource>> Begin(Engine& engine, const std::string& directory,
                                                     std::uint64_t cluster);
  ~BackupSource();
  BackupSource(const BackupSource&) = delete;
  BackupSource& operator=(const BackupSource&) = delete;

  // The next bytes of the backup, somewhat more than kBackupPartBytesMax at most; none: that was
  // all. Before the first part of a table the whole table is checked. kCorruption: the node's data
  // are damaged, and there is no more. kIo.
  Result<std::string> Next();

 private:
  struct Listed {
    std::string name;
    std::uint64_t size = 0;
  };

  BackupSource(std::shared_ptr<FileSystem> files, std::string path)
      : files_(std::move(files)), path_(std::move(path)) {}

  Result<void> List();
  Result<std::string> BeginFile(const Listed& file);
  Result<std::string> ReadOn(const Listed& file);

  const std::shared_ptr<FileSystem> files_;
  const std::string path_;  // Of the checkpoint.
  BackupHead head_;
  std::vector<Listed> listing_;
  BackupWriter writer_;
  bool has_begun_ = false;
  bool has_ended_ = false;
  std::size_t at_ = 0;                  // In the listing.
  std::unique_ptr<ReadableFile> file_;  // Null until it is begun.
  std::uint64_t offset_ = 0;            // In the file.
};

// --- Restoration.
//
// Makes the first node of a new cluster of a backup, while the bytes of the backup come. Every byte
// is checked before it is used, every table once it is written, and the store is opened before the
// directory becomes a node. Until then it is an recovery.h.
//
// Values, revisions and sessions stay. Not thread-safe.

class Restoration final : private BackupReader::Visitor {
 public:
  // The directory of the setup must not exist or be empty; nothing is left of it unless Finish
  // succeeds. Nothing is touched before the head of a backup has come.
  // `name` is the backup's in messages.
  Restoration(NodeSetup to, std::string name)
      : to_(std::move(to)), reader_(std::move(name), *this) {}
  Restoration(const Restoration&) = delete;
  Restoration& operator=(const Restoration&) = delete;

  // The next bytes. As BackupReader::Take; kAlreadyExists: the directory holds something; kIo,
  // kNoSpace. After an error it is over.
  Result<void> Take(std::string_view bytes) { return reader_.Take(bytes); }
  // There are no more. Who the new node is. kCorruption: the backup is cut, or its store is
  // damaged.
  Result<Identity> Finish();

  const BackupReader& reader() const { return reader_; }

 private:
  Result<void> OnHead(const BackupHead& head) override;
  Result<void> OnFile(const std::string& name, std::uint64_t size) override;
  Result<void> OnPart(std::string_view bytes) override;
  Result<void> OnFileEnd() override;
  // Opens it. The number of a node that never was.
  Result<NodeId> CheckStore() const;

  const NodeSetup to_;
  BackupReader reader_;
  std::unique_ptr<UnfinishedNode> made_;
  std::string name_;  // Of the file that is being written.
  std::unique_ptr<AppendableFile> file_;
};

}  // namespace firn
