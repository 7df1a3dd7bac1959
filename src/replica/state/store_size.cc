// SPDX-License-Identifier: Apache-2.0

#include "replica/state/store_size.h"

#include "base/check.h"
#include "etcd/rows.h"

namespace firn {

StoreSize StoreSizeOf(const Engine& engine) {
  constexpr std::uint64_t kEmptyStoreBytes = 4096;  // Clients divide by the size.
  const StoreSize size = engine.for_replica().store_size();
  return {.total = size.total + kEmptyStoreBytes,
          .in_use = size.in_use + kEmptyStoreBytes,
          .reclaimable = size.reclaimable};
}

Result<void> Defragment(Engine& engine) {
  FIRN_TRY(engine.Flush());  // Even an empty memtable: only a flushed state releases history.
  FIRN_TRY(engine.CompactRange({.prefix = std::string(etcd::kRowPrefix)}));
  return {};
}

}  // namespace firn
