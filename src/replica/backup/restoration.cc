// SPDX-License-Identifier: Apache-2.0

#include "replica/backup/restoration.h"

#include <memory>
#include <string>

#include "base/check.h"
#include "db/engine.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "replica/node/node_directory.h"
#include "replica/snapshot/checkpoint_files.h"
#include "replica/state/state_machine.h"

namespace firn {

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
  return CheckpointFiles{to_.environment.files, target_->store()}.Check(name_);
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
