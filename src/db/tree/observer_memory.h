// SPDX-License-Identifier: Apache-2.0
//
// Connects the buffers of an EngineObserver to the MemoryBudget. Either may outlive the other.
#pragma once

#include <atomic>
#include <cstddef>

namespace firn {

struct ObserverMemory {
  std::atomic<std::size_t> budget_bytes{0};  // The database's whole budget. The engine sets it.
  std::atomic<std::size_t> used_bytes{0};    // The observer sets it, and the cache makes room.
};

}  // namespace firn
