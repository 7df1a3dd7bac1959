// SPDX-License-Identifier: Apache-2.0
#include "server/service/freed_memory.h"

#include <atomic>
#include <cstddef>

// Null in programs without jemalloc.
// NOLINTNEXTLINE(readability-identifier-naming): jemalloc's name.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size,
                                     void* new_value, std::size_t new_size);

namespace firn::server {

void ReturnFreedMemory(const rpc::ResponseCharge& reservation) {
  constexpr std::size_t kKeptBytesMax = std::size_t{64} << 20;
  constexpr const char* kPurgeAllArenas = "arena.4096.purge";
  static std::atomic<std::size_t> kept_bytes{0};  // The allocator belongs to the process.
  if (reservation.bytes() == 0 || mallctl == nullptr) {
    return;
  }
  const rpc::RequestBudget& budget = reservation.account()->budget();
  if ((budget.is_short() || reservation.bytes() > budget.limit / 4) &&
      kept_bytes.fetch_add(reservation.bytes()) + reservation.bytes() >= kKeptBytesMax &&
      !reservation.account()->IsLoopThread()) {
    kept_bytes = 0;
    mallctl(kPurgeAllArenas, nullptr, nullptr, nullptr, 0);
  }
}

}  // namespace firn::server
