// SPDX-License-Identifier: Apache-2.0
//
// The size limits of the levels, and how far a Version exceeds them.
#pragma once

#include <cstdint>

#include "db/version/version.h"

namespace firn {

struct LevelLimits {
  unsigned level0_tables_max = 12;
  std::uint64_t level0_bytes_max = 0;
  std::uint64_t level1_bytes_max = 0;
  unsigned ratio = 10;  // Size ratio of adjacent levels, from level 1 down.
  // The program chose the size of level 1: sizes do not follow the data, and a full level 0 always
  // moves down.
  bool is_fixed = false;
  std::uint64_t small_table_bytes = 0;  // A smaller table is not worth a file of its own.
  std::uint64_t local_bytes_max = 0;    // The archive's limit on disk space, or 0.
  // The local limit has made memtables smaller than the options ask for.
  bool has_small_flushes = false;
  // Most tables are cold or soon will be, so compactions save transfers rather than space.
  bool is_tiered = false;

  // The limits in force for `version`, which are tiered if it is too large for the disk.
  LevelLimits For(const Version& version) const;
  // The most that `level` should hold. Backpressure counts from here.
  std::uint64_t MaxBytes(int level) const;
};

// The size above which a level below level 0 is compacted. The levels between the first and the one
// that can hold all the rest grow by equal ratios, which minimizes the bytes written.
std::uint64_t TargetBytes(const Version& version, int level, const LevelLimits& limits);

// A level's size in multiples of its limit. Level 0 uses the worse of table count and bytes.
double Fullness(const Version& version, int level, const LevelLimits& limits);

// Bytes to compact until every level is within its limit. Measures how far compaction is behind.
std::uint64_t CompactionDebt(const Version& version, const LevelLimits& limits);
// The debt of level 1 and below once `arriving` more bytes are in level 1.
std::uint64_t DebtBelowLevel0(const Version& version, std::uint64_t arriving,
                              const LevelLimits& limits);

// Whether level 1 is so full that it must be compacted first. A level-0 compaction would read all
// of it and block it from draining.
bool Level0Waits(const Version& version, const LevelLimits& limits);

}  // namespace firn
