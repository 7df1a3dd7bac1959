// SPDX-License-Identifier: Apache-2.0
#include "replica/backup_source.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "replica/node_directory.h"
#include "replica/state_machine.h"
#include "replica/state_transfer.h"
#include "replica/table_check.h"

namespace firn {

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
  FIRN_TRY(source->List());
  return source;
}

// What cannot be removed now is removed when the node is opened the next time.
BackupSource::~BackupSource() {
  file_.reset();
  static_cast<void>(RemoveFolder(*files_, path_));
}

Result<void> BackupSource::List() {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files_->List(path_));
  for (const std::string& name : names) {
    FIRN_TRY_ASSIGN(const auto file, files_->OpenReadable(JoinPath(path_, name)));
    FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
    listing_.push_back({.name = name, .size = size});
    head_.bytes += size;
  }
  head_.files = listing_.size();
  return {};
}

Result<std::string> BackupSource::Next() {
  if (!std::exchange(has_begun_, true)) {
    return writer_.Head(head_);
  }
  if (at_ == listing_.size()) {
    return std::exchange(has_ended_, true) ? std::string() : writer_.End();
  }
  const Listed& file = listing_[at_];
  FIRN_TRY_ASSIGN(std::string bytes, file_ == nullptr ? BeginFile(file) : ReadOn(file));
  if (offset_ == file.size) {
    file_.reset();
    offset_ = 0;
    ++at_;
  }
  return bytes;
}

Result<std::string> BackupSource::BeginFile(const Listed& file) {
  FIRN_TRY(CheckTable(*files_, path_, file.name));
  FIRN_TRY_ASSIGN(file_, files_->OpenReadable(JoinPath(path_, file.name)));
  return writer_.File(file.name, file.size);
}

Result<std::string> BackupSource::ReadOn(const Listed& file) {
  const std::uint64_t length = std::min<std::uint64_t>(file.size - offset_, kBackupPartBytesMax);
  FIRN_TRY_ASSIGN(const std::string bytes, ReadPart(*file_, offset_, length));
  if (bytes.size() != length) {
    return Error{ErrorCode::kCorruption, JoinPath(path_, file.name) + ": has become shorter"};
  }
  offset_ += length;
  return writer_.Part(bytes);
}

}  // namespace firn
