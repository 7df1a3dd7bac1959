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
#include <utility>
#include <vector>

#include "db/engine.h"
#include "firn/result.h"
#include "replica/backup/backup_format.h"

namespace firn {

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

}  // namespace firn
