// SPDX-License-Identifier: Apache-2.0
#include "db/traced_multi_get.h"

#include "db/engine_core.h"
#include "db/read/snapshot_handle.h"

namespace firn {

Result<std::vector<TracedRead>> MultiGetTraced(const Snapshot& snapshot,
                                               std::span<const std::string_view> keys,
                                               std::size_t bytes_max, ReadMode mode) {
  return snapshot.handle().engine()->core().reads.MultiGetTraced(keys, snapshot, bytes_max, mode);
}

CachedReads::Outcome MultiGetInMemory(const Engine& engine, const Snapshot* snapshot,
                                      CachedReads& batch) {
  return engine.core().reads.MultiGetInMemory(batch, snapshot);
}

}  // namespace firn
