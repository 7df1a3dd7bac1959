// SPDX-License-Identifier: Apache-2.0
//
// Implements firn::BulkLoad. All entries share a sequence reserved at the start, so tables can be
// written incrementally (load_tables.h). Finish commits them (load_commit.h).
#pragma once

#include <memory>

#include "db/compaction/compactor.h"
#include "db/engine.h"
#include "db/tree/engine_state.h"
#include "db/tree/space_reserve.h"
#include "db/write/keyspaces.h"
#include "db/write/write_path.h"
#include "firn/bulk_load.h"

namespace firn {

struct BulkLoadTarget {
  std::shared_ptr<Engine> engine;  // Keeps the rest alive.
  EngineState& state;
  WritePath& writes;
  Compactor& compactor;
  SpaceReserve& reserve;
};

Result<BulkLoad> StartBulkLoad(BulkLoadTarget target, Keyspaces::Reference keyspace);

}  // namespace firn
