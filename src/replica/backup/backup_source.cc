// SPDX-License-Identifier: Apache-2.0
#include "replica/backup/backup_source.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "db/engine.h"
#include "db/version/version_edit.h"
#include "db/view_copy.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "replica/node/node_directory.h"
#include "replica/snapshot/store_checkpoint.h"

namespace firn {

Result<std::unique_ptr<BackupSource>> BackupSource::Begin(Engine& engine,
                                                          const std::string& directory,
                                                          std::uint64_t cluster,
                                                          OnDamage on_damage) {
  const std::string path =
      JoinPath(directory, std::string(kCheckpointPrefix) + "backup-" + FormatId(EntropySeed()));
  FIRN_TRY_ASSIGN(const StoreCheckpoint checkpoint, CheckpointStore(engine, path));
  std::unique_ptr<BackupSource> source(new BackupSource(checkpoint.files));
  FIRN_TRY_ASSIGN(const ReplicaState state, DecodeReplicaState(checkpoint.applied.state));
  source->on_damage_ = std::move(on_damage);
  source->head_.cluster = cluster;
  source->head_.index = state.index.value;
  source->head_.term = state.term.value;
  source->head_.revision = FirstRevisionAfter(state) - 1;
  FIRN_TRY(source->ListFiles());
  return source;
}

Result<std::unique_ptr<BackupSource>> BackupSource::BeginUnflushed(
    const Engine& engine, std::chrono::seconds change_retention) {
  FIRN_TRY_ASSIGN(ViewCopy copy, CopyView(engine, change_retention));
  std::unique_ptr<BackupSource> source(new BackupSource(std::make_shared<const CheckpointFiles>(
      CheckpointFiles{copy.memory, copy.directory, std::move(copy.tables)})));
  source->head_ = {.revision = copy.sequence.value, .is_database = true};
  FIRN_TRY(source->ListFiles());
  return source;
}

Result<void> BackupSource::ListFiles() {
  FIRN_TRY_ASSIGN(listing_, files_->List());
  head_.files = listing_.size();
  for (const ListedFile& file : listing_) {
    head_.bytes += file.size;
  }
  return {};
}

// If the removal fails, the next OpenNode cleans up.
BackupSource::~BackupSource() {
  file_.reset();
  static_cast<void>(RemoveDirectory(*files_->disk, files_->directory));
}

Result<std::string> BackupSource::Next() {
  if (!std::exchange(has_begun_, true)) {
    return writer_.Head(head_);
  }
  if (file_ != nullptr && offset_ == listing_[at_].size) {
    file_.reset();
    offset_ = 0;
    ++at_;
  }
  if (at_ == listing_.size()) {
    return std::exchange(has_ended_, true) ? std::string() : writer_.End();
  }
  const ListedFile& file = listing_[at_];
  if (file_ == nullptr) {
    if (Result<void> checked = files_->Check(file.name); !checked) {
      const auto table = ParseTableName(file.name);
      if (table && on_damage_ && checked.error().code == ErrorCode::kCorruption) {
        on_damage_(table->number, checked.error());
      }
      return std::move(checked).error();
    }
    FIRN_TRY_ASSIGN(file_, files_->Open(file.name));
    return writer_.File(file.name, file.size);
  }
  const std::uint64_t length = std::min<std::uint64_t>(file.size - offset_, kBackupPartBytesMax);
  FIRN_TRY_ASSIGN(const std::string bytes, ReadPart(*file_, offset_, length));
  if (bytes.size() != length) {
    return Error{ErrorCode::kCorruption,
                 JoinPath(files_->directory, file.name) + ": file was truncated during the backup"};
  }
  offset_ += length;
  return writer_.Part(bytes);
}

}  // namespace firn
