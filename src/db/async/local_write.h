// SPDX-License-Identifier: Apache-2.0
//
// An asynchronous write to a directory. Those of one turn share a worker and a sync.
#pragma once

#include <span>

#include "db/database_handle.h"
#include "db/write/commit_request.h"
#include "firn/write_batch.h"

namespace firn::async {

struct LocalWrite {
  const internal::DatabaseHandle& database;
  const WriteBatch& batch;
  JoinedWrite joined = {};
};

// Blocks. A write that has no outcome afterwards must be made alone. All have the same engine.
void WriteTogether(std::span<LocalWrite* const> writes);

}  // namespace firn::async
