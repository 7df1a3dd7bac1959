// SPDX-License-Identifier: Apache-2.0
//
// A mirror's store in an engine in memory. The engine runs like a replica's: it judges expiry by
// the cluster's time, and gets the same operands, so it computes the same values.
#pragma once

#include <cstddef>
#include <memory>

#include "db/remote/mirror_store.h"
#include "env/scheduler.h"

namespace firn {

inline constexpr std::size_t kMirrorMemoryMin = std::size_t{4} << 20;

// Half of the memory holds memtables and cached blocks, and the other half compressed tables.
Result<std::shared_ptr<remote::MirrorStore>> OpenMirrorStore(std::shared_ptr<Scheduler> scheduler,
                                                             std::size_t memory_bytes);

}  // namespace firn
