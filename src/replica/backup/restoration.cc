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
  if (head.is_database) {
    database_ = std::make_unique<RestoreDirectory>(files, to_.directory);
    FIRN_TRY(database_->Prepare());
    store_ = database_->staging();
  } else {
    FIRN_TRY_ASSIGN(target_, UnfinishedNode::Begin(to_, head.cluster));
    store_ = target_->store();
  }
  FIRN_TRY_ASSIGN(const std::uint64_t free, files.FreeBytes(to_.directory));
  if (free < head.bytes) {
    return Error{ErrorCode::kNoSpace, to_.directory + ": the backup needs " +
                                          std::to_string(head.bytes) + " bytes, but only " +
                                          std::to_string(free) + " are free"};
  }
  return head.is_database ? Result<void>() : files.CreateDirectory(store_);
}

Result<void> Restoration::OnFile(const std::string& name, std::uint64_t) {
  name_ = name;
  FIRN_TRY_ASSIGN(file_, to_.environment.files->CreateAppendable(JoinPath(store_, name)));
  return {};
}

Result<void> Restoration::OnPart(std::string_view bytes) { return file_->Append(bytes); }

Result<void> Restoration::OnFileEnd() {
  FIRN_TRY(file_->Sync());
  FIRN_TRY(file_->Close());
  file_.reset();
  return CheckpointFiles{to_.environment.files, store_}.Check(name_);
}

Result<void> Restoration::FinishDatabase() {
  FIRN_TRY(reader_.End());
  FIRN_CHECK(database_ != nullptr);
  FIRN_TRY(to_.environment.files->SyncDirectory(store_));
  FIRN_TRY_ASSIGN(const std::shared_ptr<Engine> engine,
                  Engine::Open(to_.environment, store_, {.read_only = true}));
  FIRN_TRY(engine->CheckInvariants());
  if (const std::uint64_t last = engine->LatestSequence().value; last != reader_.head()->revision) {
    return Error{ErrorCode::kCorruption, "the backup's database is at sequence " +
                                             std::to_string(last) + ", not " +
                                             std::to_string(reader_.head()->revision)};
  }
  FIRN_TRY(engine->Close());
  return database_->Publish();
}

Result<Identity> Restoration::Finish() {
  FIRN_TRY(reader_.End());
  FIRN_CHECK(target_ != nullptr);
  FIRN_TRY(to_.environment.files->SyncDirectory(store_));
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
