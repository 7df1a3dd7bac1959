// SPDX-License-Identifier: Apache-2.0
#include "replica/snapshot/store_checkpoint.h"

#include <utility>

#include "base/check.h"

namespace firn {

Result<StoreCheckpoint> CheckpointStore(Engine& engine, const std::string& directory) {
  Engine::ColdTables cold;
  FIRN_TRY_ASSIGN(AppliedPoint applied, engine.Checkpoint(directory, &cold));
  return StoreCheckpoint{std::move(applied),
                         std::make_shared<const CheckpointFiles>(
                             CheckpointFiles{engine.files(), directory, std::move(cold)})};
}

}  // namespace firn
