// SPDX-License-Identifier: Apache-2.0
#include "db/async/local_write.h"

#include <utility>
#include <vector>

namespace firn::async {

void WriteTogether(std::span<LocalWrite* const> writes) {
  std::vector<internal::PlacedBatch> batches;
  std::vector<JoinedWrite*> joined;
  batches.reserve(writes.size());  // The requests point into it.
  joined.reserve(writes.size());
  for (LocalWrite* const write : writes) {
    auto placed = write->database.Place(write->batch, write->joined.options.expire_after);
    if (placed && !placed->operations.empty()) {
      const internal::PlacedBatch& batch = batches.emplace_back(*std::move(placed));
      write->joined.request.operations = batch.operations;
      write->joined.request.keyspaces = batch.keyspaces;
      joined.push_back(&write->joined);
    }
  }
  if (!joined.empty()) {
    writes.front()->database.engine().WriteTogether(joined);
  }
}

}  // namespace firn::async
