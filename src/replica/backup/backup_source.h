// SPDX-License-Identifier: Apache-2.0
//
// Reads a backup from a checkpoint in the node's directory. The checkpoint's tables are hard links
// and use disk space only as compaction replaces them, so the caller may read slowly. At most one
// part is in memory.
//
// The destructor removes the checkpoint. After a crash, OpenNode does (node_directory.h).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "replica/backup/backup_format.h"
#include "replica/backup/backup_writer.h"
#include "replica/snapshot/checkpoint_files.h"

namespace firn {

class Engine;

class BackupSource {
 public:
  using OnDamage = std::function<void(TableNumber, const Error&)>;

  // `directory` and `cluster` are the node's. Blocks until the memtables are flushed. Fails like
  // Engine::Checkpoint. Next calls `on_damage` for a corrupt table.
  static Result<std::unique_ptr<BackupSource>> Begin(Engine& engine, const std::string& directory,
                                                     std::uint64_t cluster,
                                                     OnDamage on_damage = nullptr);
  // For an embedded database that is read-only or a reader. It must outlive the result. Fails like
  // CopyView.
  static Result<std::unique_ptr<BackupSource>> BeginUnflushed(
      const Engine& engine, std::chrono::seconds change_retention);
  ~BackupSource();
  BackupSource(const BackupSource&) = delete;
  BackupSource& operator=(const BackupSource&) = delete;

  // Returns the next bytes (up to kBackupPartBytesMax plus framing), or an empty string at the end.
  // Verifies each table before its first part. kCorruption if the node's data is corrupt, which
  // ends the backup; kIo, kUnavailable.
  Result<std::string> Next();

 private:
  explicit BackupSource(std::shared_ptr<const CheckpointFiles> files) : files_(std::move(files)) {}
  Result<void> ListFiles();

  const std::shared_ptr<const CheckpointFiles> files_;
  OnDamage on_damage_;
  BackupHead head_;
  std::vector<ListedFile> listing_;
  BackupWriter writer_;
  bool has_begun_ = false;
  bool has_ended_ = false;
  std::size_t at_ = 0;                        // Index into listing_.
  std::shared_ptr<const ReadableFile> file_;  // Null between files.
  std::uint64_t offset_ = 0;                  // In the file.
};

}  // namespace firn
