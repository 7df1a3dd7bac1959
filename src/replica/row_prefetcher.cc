// SPDX-License-Identifier: Apache-2.0
#include "replica/row_prefetcher.h"

#include <utility>

#include "replica/state/group_reader.h"
#include "replica/types/command.h"

namespace firn {

// If the lane falls behind, applying fetches the rows itself.
void RowPrefetcher::Add(const LogEntry& entry) {
  constexpr std::uint64_t kQueuedBytesMax = 2 * kAppliedBytesPerBatch;
  if (entries_to_prefetch_ > 0 && entry.kind == EntryKind::kData && !entry.data.empty() &&
      bytes_ + entry.data.size() <= kQueuedBytesMax) {
    --entries_to_prefetch_;
    bytes_ += entry.data.size();
    groups_.push_back(entry.data);
  }
}

void RowPrefetcher::Turn(const std::shared_ptr<Engine>& engine) {
  static_cast<void>(task_.Take());
  if (groups_.empty() || task_.is_in_flight()) {
    return;
  }
  bytes_ = 0;
  task_.Start([engine, groups = std::exchange(groups_, {})] {
    std::vector<Command> commands;
    for (const EntryData& group : groups) {
      static_cast<void>(DecodeGroup(group, commands));  // Applying it reports the error.
    }
    GroupReader(*engine, commands).Prefetch();
    return true;
  });
}

}  // namespace firn
