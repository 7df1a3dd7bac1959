// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/backlog.h"

#include <algorithm>
#include <cstddef>

#include "db/version/damage.h"

namespace firn {
namespace {

// The first two levels absorb a burst, because one large compaction is cheaper than several. Level
// 1 may grow to the size at which level 0 waits for it.
double AllowanceOf(std::size_t level, const LevelLimits& limits) {
  const double multiple = level == 0 ? 2 : level == 1 ? 4 : 1;
  return multiple * static_cast<double>(limits.MaxBytes(static_cast<int>(level)));
}

}  // namespace

LevelSizes SizesOf(const Version& version) {
  const Level0Load level0 = LoadOfLevel0(version);
  LevelSizes sizes{.bytes = {static_cast<double>(level0.bytes)},
                   .level0_tables = static_cast<double>(level0.tables)};
  for (int level = 1; level < kLevelCount; ++level) {
    sizes.bytes[static_cast<std::size_t>(level)] = static_cast<double>(version.quick_bytes(level));
  }
  return sizes;
}

// The excess of a level is what it and the levels above it hold beyond their allowances. Each such
// byte moves down together with its share of the next level. That share uses the allowance instead
// of the real size, which swings with every compaction from above.
Backlog BacklogOf(const LevelSizes& sizes, const LevelLimits& limits) {
  const auto level0_max = static_cast<double>(limits.MaxBytes(0));
  // Small tables slow reads down as much as large ones.
  const double level0_bytes =
      std::max(sizes.bytes[0], level0_max * sizes.level0_tables / limits.level0_tables_max);
  const double level0_cost =
      1 + std::min(sizes.bytes[1], static_cast<double>(limits.MaxBytes(1))) / level0_max;
  const double level0 = std::max(0.0, level0_bytes - AllowanceOf(0, limits)) * level0_cost;
  Backlog backlog{.bytes = level0, .bytes_per_flushed_byte = level0_cost};
  double excess = sizes.bytes[0] - AllowanceOf(0, limits);
  for (std::size_t level = 1; level + 1 < sizes.bytes.size(); ++level) {
    const double allowance = AllowanceOf(level, limits);
    excess += sizes.bytes[level] - allowance;
    if (excess > 0) {
      const double cost = 1 + std::min<double>(sizes.bytes[level + 1] / allowance, limits.ratio);
      backlog.bytes += excess * cost;
      backlog.bytes_per_flushed_byte += cost;
    }
  }
  backlog.cause = 2 * level0 >= backlog.bytes ? DelayCause::kLevel0 : DelayCause::kDebt;
  return backlog;
}

}  // namespace firn
