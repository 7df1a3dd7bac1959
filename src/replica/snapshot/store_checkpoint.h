// SPDX-License-Identifier: Apache-2.0
//
// A checkpoint of a node's store, for a transfer or a backup to read. Cold tables stay in the
// archive, so it needs no disk space for them.
#pragma once

#include <memory>
#include <string>

#include "db/engine.h"
#include "firn/result.h"
#include "replica/snapshot/checkpoint_files.h"

namespace firn {

struct StoreCheckpoint {
  AppliedPoint applied;
  std::shared_ptr<const CheckpointFiles> files;
};

// Fails like Engine::Checkpoint.
Result<StoreCheckpoint> CheckpointStore(Engine& engine, const std::string& directory);

}  // namespace firn
