// SPDX-License-Identifier: Apache-2.0
//
// Keeps appends from growing a value beyond what a client can read. Reading the value for each
// append would cost as much as the value is long, so upper bounds of long values are cached. The
// value is read if its bound is too high and may not be exact, so the verdict never depends on the
// cache. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "replica/state/group_batch.h"
#include "replica/types/database_commands.h"

namespace firn {

class AppendLimit {
 public:
  // Only a commit with an append needs this.
  Result<bool> Allows(const SplitCommit& commit, GroupBatch& batch);
  // Call for each operation on a client's key.
  void NoteWrite(const BatchOperation& operation) {
    if (!bounds_.empty()) {
      UpdateBound(operation);
    }
  }

 private:
  struct Bound {
    std::uint64_t bytes = 0;
    // It is the exact length before this time, and until the next range delete.
    UnixTime exact_until{0};
    std::uint64_t range_deletes = 0;
  };

  void UpdateBound(const BatchOperation& operation);
  Result<bool> IsAtMost(const std::string& key, std::uint64_t bytes_max, GroupBatch& batch);

  std::map<std::string, Bound, std::less<>> bounds_;  // By stored key.
  std::size_t memory_bytes_ = 0;
  std::uint64_t range_deletes_ = 0;
};

}  // namespace firn
