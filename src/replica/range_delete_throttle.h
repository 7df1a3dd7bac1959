// SPDX-License-Identifier: Apache-2.0
//
// Backpressure for range deletes. Their tombstones stay in memory until compactions retire them,
// and the engine cannot pause a replica's writes (decision 30). While they exceed twice their share
// of the memory budget, the leader therefore admits them at the rate to which the engine slows its
// own writers. It never stops them, because a snapshot may keep every tombstone alive. Not
// thread-safe.
#pragma once

#include <chrono>
#include <cstddef>

#include "db/engine.h"
#include "limits/limit.h"
#include "replica/types/database_commands.h"

namespace firn {

class RangeDeleteThrottle {
 public:
  // Admits all other commands.
  bool Admit(const Command& command, const Engine& engine, const Clock& clock) {
    constexpr std::size_t kKeyBytesPerMs = 128;
    const bool is_range = command.kind == Command::Kind::kDeleteRange;
    if ((!is_range && !IsDatabaseCommand(command)) || !engine.for_replica().has_range_debt()) {
      return true;
    }
    const std::size_t bytes =
        is_range ? command.operations.size() : EstimateWrites(command).range_delete_bytes;
    if (bytes == 0) {
      return true;
    }
    const std::chrono::nanoseconds now = clock.Now();
    if (now < next_) {
      NoteLimitReached(Limit::kRangeDeletes);
      return false;
    }
    next_ = now + std::chrono::milliseconds(1 + bytes / kKeyBytesPerMs);
    return true;
  }

 private:
  std::chrono::nanoseconds next_{0};
};

}  // namespace firn
