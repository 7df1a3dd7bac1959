// SPDX-License-Identifier: Apache-2.0
//
// Estimates how far compaction is behind, as a continuous function of the level sizes: it rises
// with each flush and falls with each byte that moves down. Pure.
#pragma once

#include <array>
#include <cstdint>

#include "db/version/levels.h"

namespace firn {

enum class DelayCause : std::uint8_t { kMemtables, kLevel0, kDebt };

struct LevelSizes {
  std::array<double, kLevelCount> bytes{};
  double level0_tables = 0;
};

// Leaves out the part of level 0 that damaged tables hold back.
LevelSizes SizesOf(const Version& version);

struct Backlog {
  // What compactions must read until the levels are within their allowances: twice the limit for
  // level 0, four times for level 1, and the limit itself below that.
  double bytes = 0;
  double bytes_per_flushed_byte = 1;       // How fast it grows.
  DelayCause cause = DelayCause::kLevel0;  // The largest part.
};

Backlog BacklogOf(const LevelSizes& sizes, const LevelLimits& limits);

}  // namespace firn
