// SPDX-License-Identifier: Apache-2.0
#include "db/version/levels.h"

#include <algorithm>
#include <cmath>

#include "db/version/damage.h"
#include "db/version/disk_shares.h"

namespace firn {

// Level 0 counts for less, because it grows under tiered limits and would keep them in force.
LevelLimits LevelLimits::For(const Version& version) const {
  constexpr unsigned kTieredLevel0Growth = 3;
  constexpr unsigned kTieredRatio = 100;  // Stacks bound the deeper levels, not sizes.
  if (local_bytes_max == 0 || is_fixed) {
    return *this;
  }
  std::uint64_t bytes = 0;
  for (int level = 1; level <= version.deepest_level(); ++level) {
    for (const auto& table : version.tables(level)) {
      bytes += table->data_bytes();
    }
  }
  LevelLimits limits = *this;
  if (bytes > local_bytes_max / 2 || bytes + version.bytes(0) > local_bytes_max) {
    limits.is_tiered = true;
    limits.level0_tables_max = std::max(level0_tables_max, level0_tables_max * kTieredLevel0Growth);
    limits.level0_bytes_max = std::max(level0_bytes_max, level0_bytes_max * kTieredLevel0Growth);
    limits.ratio = kTieredRatio;
    if (has_small_flushes) {  // More tables make up for some of their size.
      limits.level0_tables_max *= 2;
      limits.level0_bytes_max =
          std::min(limits.level0_bytes_max,
                   limits.level0_tables_max * DiskShares(local_bytes_max).table_bytes());
    }
  }
  return limits;
}

std::uint64_t LevelLimits::MaxBytes(int level) const {
  if (level == 0) {
    return level0_bytes_max;
  }
  std::uint64_t bytes = level1_bytes_max;
  for (int i = 1; i < level && bytes < UINT64_MAX / ratio; ++i) {
    bytes *= ratio;
  }
  return bytes;
}

std::uint64_t TargetBytes(const Version& version, int level, const LevelLimits& limits) {
  std::uint64_t rest = 0;
  for (int deeper = 2; deeper < kLevelCount; ++deeper) {
    rest += version.quick_bytes(deeper);
  }
  int last = 2;
  for (std::uint64_t room = limits.MaxBytes(last); room < rest && last + 1 < kLevelCount;) {
    room += limits.MaxBytes(++last);
  }
  if (limits.is_fixed || level >= last) {
    return limits.MaxBytes(level);
  }
  const auto first = static_cast<double>(limits.level1_bytes_max);
  const double growth = std::pow(static_cast<double>(rest) / first, (level - 1.0) / (last - 1.0));
  return std::min(limits.MaxBytes(level), static_cast<std::uint64_t>(std::llround(first * growth)));
}

double Fullness(const Version& version, int level, const LevelLimits& limits) {
  const auto bytes_max = static_cast<double>(limits.MaxBytes(level));
  if (level > 0) {
    return static_cast<double>(version.quick_bytes(level)) / bytes_max;
  }
  const Level0Load load = LoadOfLevel0(version);
  return std::max(static_cast<double>(load.bytes) / bytes_max,
                  static_cast<double>(load.tables) / limits.level0_tables_max);
}

std::uint64_t CompactionDebt(const Version& version, const LevelLimits& limits) {
  if (Fullness(version, 0, limits) < 1) {
    return 0;
  }
  return version.bytes(0) + version.quick_bytes(1) +
         DebtBelowLevel0(version, version.bytes(0), limits);
}

std::uint64_t DebtBelowLevel0(const Version& version, std::uint64_t arriving,
                              const LevelLimits& limits) {
  std::uint64_t debt = 0;
  for (int level = 1; level + 1 < kLevelCount; ++level) {
    const std::uint64_t held = version.quick_bytes(level) + arriving;
    if (held <= limits.MaxBytes(level)) {
      break;
    }
    arriving = held - limits.MaxBytes(level);
    // Each byte passed down rewrites its share of the next level.
    const double share = static_cast<double>(arriving) / static_cast<double>(held);
    debt += arriving +
            static_cast<std::uint64_t>(share * static_cast<double>(version.quick_bytes(level + 1)));
  }
  return debt;
}

bool Level0Waits(const Version& version, const LevelLimits& limits) {
  constexpr double kLevel1FullnessMax = 4;
  return Fullness(version, 1, limits) > kLevel1FullnessMax;
}

}  // namespace firn
