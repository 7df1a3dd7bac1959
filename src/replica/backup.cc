// SPDX-License-Identifier: Apache-2.0
#include "replica/backup.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "replica/checkpoint_transfer.h"
#include "replica/node_directory.h"
#include "replica/state_machine.h"
#include "sstable/table.h"

namespace firn {

// Verifies every block if the file is a table. Tables are copied verbatim, so backups and restores
// would otherwise propagate corruption. kCorruption names the block.
inline Result<void> CheckTable(FileSystem& files, const std::string& directory,
                               const std::string& name) {
  constexpr std::size_t kCacheBytes = std::size_t{1} << 20;
  if (!ParseTableName(name)) {
    return {};
  }
  FIRN_TRY_ASSIGN(
      const std::shared_ptr<const Table> table,
      Table::Open(files, JoinPath(directory, name), std::make_shared<BlockCache>(kCacheBytes)));
  FIRN_TRY(table->Verify());
  return {};
}

// --- Backup source.

Result<std::unique_ptr<BackupSource>> BackupSource::Begin(Engine& engine,
                                                          const std::string& directory,
                                                          std::uint64_t cluster) {
  const std::string path =
      JoinPath(directory, std::string(kCheckpointPrefix) + "backup-" + FormatId(EntropySeed()));
  FIRN_TRY_ASSIGN(const AppliedPoint applied, engine.Checkpoint(path));
  std::unique_ptr<BackupSource> source(new BackupSource(engine.files(), path));
  FIRN_TRY_ASSIGN(const ReplicaState state, DecodeReplicaState(applied.state));
  source->head_.cluster = cluster;
  source->head_.index = state.index.value;
  source->head_.term = state.term.value;
  source->head_.revision = FirstRevisionAfter(state) - 1;
  FIRN_TRY_ASSIGN(source->listing_, ListFiles(*source->files_, path));
  source->head_.files = source->listing_.size();
  for (const ListedFile& file : source->listing_) {
    source->head_.bytes += file.size;
  }
  return source;
}

// If the removal fails, the next OpenNode cleans up.
BackupSource::~BackupSource() {
  file_.reset();
  static_cast<void>(RemoveDirectory(*files_, path_));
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
    FIRN_TRY(CheckTable(*files_, path_, file.name));
    FIRN_TRY_ASSIGN(file_, files_->OpenReadable(JoinPath(path_, file.name)));
    return writer_.File(file.name, file.size);
  }
  const std::uint64_t length = std::min<std::uint64_t>(file.size - offset_, kBackupPartBytesMax);
  FIRN_TRY_ASSIGN(const std::string bytes, ReadPart(*file_, offset_, length));
  if (bytes.size() != length) {
    return Error{ErrorCode::kCorruption,
                 JoinPath(path_, file.name) + ": file was truncated during the backup"};
  }
  offset_ += length;
  return writer_.Part(bytes);
}

// --- Restoration.

Result<void> Restoration::OnHead(const BackupHead& head) {
  FileSystem& files = *to_.environment.files;
  FIRN_TRY_ASSIGN(target_, UnfinishedNode::Begin(to_, head.cluster));
  FIRN_TRY_ASSIGN(const std::uint64_t free, files.FreeBytes(to_.directory));
  if (free < head.bytes) {
    return Error{ErrorCode::kNoSpace, to_.directory + ": the backup needs " +
                                          std::to_string(head.bytes) + " bytes, but only " +
                                          std::to_string(free) + " are free"};
  }
  return files.CreateDirectory(target_->store());
}

Result<void> Restoration::OnFile(const std::string& name, std::uint64_t) {
  name_ = name;
  FIRN_TRY_ASSIGN(file_, to_.environment.files->CreateAppendable(JoinPath(target_->store(), name)));
  return {};
}

Result<void> Restoration::OnPart(std::string_view bytes) { return file_->Append(bytes); }

Result<void> Restoration::OnFileEnd() {
  FIRN_TRY(file_->Sync());
  FIRN_TRY(file_->Close());
  file_.reset();
  return CheckTable(*to_.environment.files, target_->store(), name_);
}

Result<Identity> Restoration::Finish() {
  FIRN_TRY(reader_.End());
  FIRN_TRY(to_.environment.files->SyncDirectory(target_->store()));
  FIRN_TRY_ASSIGN(std::unique_ptr<StateMachine> machine, OpenStore(to_, kFirstStore));
  FIRN_TRY(machine->engine().CheckInvariants());
  const ReplicaState state = machine->state();
  if (state.index.value != reader_.head()->index || state.term.value != reader_.head()->term) {
    return Error{ErrorCode::kCorruption, "the backup's store is at index " +
                                             std::to_string(state.index.value) + ", not " +
                                             std::to_string(reader_.head()->index)};
  }
  FIRN_TRY(machine->engine().Close());
  machine.reset();
  return target_->Bootstrap(state.largest_node.Next());
}

}  // namespace firn
