// SPDX-License-Identifier: Apache-2.0
//
// Loads the rows that new entries will read while those entries are being written and replicated.
// That costs a second lookup for each row, so it runs only while applying meets cold rows.
//
// Runs on the driver's thread, and reads on the prefetch lane.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "db/engine.h"
#include "raft/types.h"
#include "replica/node/driver_context.h"
#include "replica/node/lane_task.h"
#include "replica/types/lanes.h"

namespace firn {

class RowPrefetcher {
 public:
  explicit RowPrefetcher(const DriverContext& context) : task_(context, kPrefetchLane) {}

  // Call when applying an entry has read the disk.
  void NoteColdEntry() { entries_to_prefetch_ = kEntriesAfterColdOne; }
  // Call for each new entry of the log.
  void Add(const LogEntry& entry);
  void Turn(const std::shared_ptr<Engine>& engine);

 private:
  // Then one entry is applied without help, which shows whether the rows are still cold.
  static constexpr std::uint64_t kEntriesAfterColdOne = 64;

  std::uint64_t entries_to_prefetch_ = 0;
  std::vector<EntryData> groups_;
  std::uint64_t bytes_ = 0;  // Of `groups_`.
  LaneTask<bool> task_;
};

}  // namespace firn
