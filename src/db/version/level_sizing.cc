// SPDX-License-Identifier: Apache-2.0
#include "db/version/level_sizing.h"

#include <algorithm>
#include <cstdint>

#include "db/version/disk_shares.h"

namespace firn {
namespace {

constexpr std::uint64_t kLevel0BytesMin = std::uint64_t{80} << 20;
constexpr std::uint64_t kLevel0Memtables = 8;
// Level 1 is rewritten whole. Deeper compactions pick the least overlap, which costs about half as
// much at the same ratio, so this ratio is smaller.
constexpr std::uint64_t kLevel1Ratio = 2;
// Of a flush or a compaction output, whichever is smaller.
constexpr std::uint64_t kSmallTableShare = 64;

}  // namespace

Options WithinLocalLimit(Options options, std::uint64_t local_bytes_max) {
  const std::uint64_t share = DiskShares(local_bytes_max).table_bytes();
  options.memtable_bytes = std::min<std::uint64_t>(options.memtable_bytes, share);
  options.table_bytes = std::min<std::uint64_t>(options.table_bytes, share);
  return options;
}

LevelLimits LimitsOf(const Options& options, std::uint64_t local_bytes_max) {
  const Options fitted = WithinLocalLimit(options, local_bytes_max);
  const std::uint64_t level0_bytes =
      options.level0_bytes_max != 0
          ? options.level0_bytes_max
          : std::max(kLevel0BytesMin, kLevel0Memtables * options.memtable_bytes);
  const std::uint64_t level1_bytes =
      options.level1_bytes_max != 0 ? options.level1_bytes_max : kLevel1Ratio * level0_bytes;
  return {
      .level0_tables_max = options.level0_tables_max,
      .level0_bytes_max = level0_bytes,
      .level1_bytes_max = level1_bytes,
      .ratio = options.level_ratio,
      .is_fixed = options.level1_bytes_max != 0,
      .small_table_bytes = std::min(fitted.table_bytes, fitted.memtable_bytes) / kSmallTableShare,
      .local_bytes_max = local_bytes_max,
      .has_small_flushes = fitted.memtable_bytes < options.memtable_bytes};
}

}  // namespace firn
