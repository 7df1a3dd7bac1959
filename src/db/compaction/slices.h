// SPDX-License-Identifier: Apache-2.0
//
// Splits a compaction by key range into slices, which threads can merge side by side. A key's
// versions are all in one slice.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "db/compaction/plan.h"
#include "sstable/table.h"

namespace firn {

struct Slice {
  CompactionPlan plan;  // Has only the tables that overlap the slice.
  std::string lower{};
  std::optional<std::string>
      upper{};  // Exclusive.
                // In the last slice: keeps one index in memory for each table that all may read.
  std::vector<std::shared_ptr<const Table>> opened{};
};

// Returns at most `count_max` slices in key order, of about equal size, and at least `bytes_min` on
// average. They end where tables of the target level do, unless it has too few. Reads the indexes
// of tables that are a sorted run by themselves. A plan that meets damage, or makes a table of
// level 0, stays whole.
std::vector<Slice> SlicesOf(CompactionPlan plan, std::size_t count_max, std::uint64_t bytes_min);

}  // namespace firn
