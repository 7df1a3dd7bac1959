// SPDX-License-Identifier: Apache-2.0
#include "db/read/estimate.h"

#include <algorithm>

#include "base/check.h"
#include "db/tree/view.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

namespace {

void Add(RangeEstimate& sum, std::uint64_t bytes, std::uint64_t entries, double share) {
  sum.bytes += static_cast<std::uint64_t>(static_cast<double>(bytes) * share);
  sum.entries += static_cast<std::uint64_t>(static_cast<double>(entries) * share);
}

// `below(key)` returns the fraction of the source before the key.
template <typename Below>
double ShareOf(const ScanBounds& bounds, Below&& below) {
  const double end = bounds.upper ? below(*bounds.upper) : 1;
  return std::max(0.0, end - (bounds.lower.empty() ? 0 : below(bounds.lower)));
}

Result<void> AddTable(const TableFile& file, const ScanBounds& bounds, RangeEstimate& sum) {
  const TableMeta& table = file.meta();
  if (table.largest_key() < bounds.lower ||
      (bounds.upper && table.smallest_key() >= *bounds.upper)) {
    return {};
  }
  double share = 1;
  if (table.is_narrowed() || table.smallest_key() < bounds.lower ||
      (bounds.upper && table.largest_key() >= *bounds.upper)) {
    FIRN_TRY(file.OpenForReads());
    ScanBounds live = bounds;
    live.lower = std::max(bounds.lower, table.consumed_below);
    share = ShareOf(live, [&file](std::string_view key) {
      return file.opened() != nullptr ? file.opened()->ApproximateFractionBefore(key)
                                      : file.partitioned()->ApproximateFractionBefore(key);
    });
  }
  Add(sum, file.data_bytes(), table.properties.entry_count, share);
  return {};
}

void AddMemtable(const Memtable& memtable, const ScanBounds& bounds, RangeEstimate& sum) {
  Add(sum, memtable.data_bytes(), memtable.entry_count(),
      ShareOf(bounds, [&memtable](std::string_view key) {
        return memtable.ApproximateFractionBefore(key);
      }));
}

}  // namespace

Result<RangeEstimate> EstimateRange(const View& view, const ScanBounds& bounds) {
  RangeEstimate sum;
  AddMemtable(*view.active, bounds, sum);
  for (const FrozenMemtable& frozen : view.frozen_newest_first) {
    AddMemtable(*frozen.memtable, bounds, sum);
  }
  for (int level = 0; level <= view.version->deepest_level(); ++level) {
    for (const auto& table : view.version->tables(level)) {
      FIRN_TRY(AddTable(*table, bounds, sum));
    }
  }
  return sum;
}

}  // namespace firn
