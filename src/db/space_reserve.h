// SPDX-License-Identifier: Apache-2.0
//
// Reserves disk space for deletes, which need room for the log, a flush and a compaction before
// they free any. On a nearly full disk, puts fail with kNoSpace until space is freed, while deletes
// continue. The reserve grows with the database, so that a small one can start on a small disk.
// Thread-safe; a check costs one load.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <string>

#include "db/commit_queue.h"
#include "firn/result.h"
#include "wal/operations.h"

namespace firn {

class SpaceReserve {
 public:
  // The reserve is the table size divided by this, up to a limit.
  static constexpr std::uint64_t kShare = 8;

  void Note(std::uint64_t free_bytes, std::uint64_t table_bytes, std::uint64_t reserve_max) {
    const std::uint64_t reserve = std::min(table_bytes / kShare, reserve_max);
    // Hysteresis keeps each put from flipping the state.
    const std::uint64_t enough = is_short() ? reserve + reserve / 4 : reserve;
    free_bytes_.store(free_bytes, std::memory_order_relaxed);
    is_short_.store(free_bytes < enough, std::memory_order_relaxed);
  }

  bool is_short() const { return is_short_.load(std::memory_order_relaxed); }

  // kNoSpace for a write that puts anything while little space is left.
  Result<void> Check(const CommitRequest& request, const std::string& directory) const {
    if (!is_short() || !Puts(request)) [[likely]] {
      return {};
    }
    return Error{ErrorCode::kNoSpace,
                 directory + ": only " +
                     std::to_string(free_bytes_.load(std::memory_order_relaxed)) +
                     " bytes are free, which are left for deletes and merges"};
  }

 private:
  static bool Puts(const CommitRequest& request) {
    if (request.operations.empty()) {
      return request.kind != Kind::kDelete;
    }
    bool puts = false;
    static_cast<void>(VisitOperations(request.operations, [&puts](const BatchOperation& operation) {
      puts = puts || (operation.kind != Kind::kDelete && operation.kind != Kind::kRangeDelete);
      return Result<void>();
    }));
    return puts;
  }

  std::atomic<bool> is_short_{false};
  std::atomic<std::uint64_t> free_bytes_{0};
};

}  // namespace firn
