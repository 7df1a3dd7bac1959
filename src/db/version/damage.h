// SPDX-License-Identifier: Apache-2.0
//
// How compactions skip damaged tables. A damaged table stays in place: it may hold any key in its
// range, so newer data must stay above it and older data below it. A compaction therefore excludes
// the damaged tables of both levels. Entries that would move past one stay in the upper level, in
// tables within the damaged range (job.cc). Everything else moves down. To keep that range small,
// the readable blocks of a damaged table are salvaged first (salvage.h).
//
// Skipping reads no files and keeps no state: a damaged table is identified by its TableFile or by
// its manifest entry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/strong_id.h"
#include "db/version/table_file.h"
#include "db/version/version.h"

namespace firn {

// Whether salvage wrote this table to hold unreadable blocks. Its keys are unknown, so it has
// entries but no key bytes. If the empty key could explain that, it also has more tombstones than
// entries.
bool HoldsLostBlocks(const TableProperties& table);

// Whether compactions must leave the table in place.
bool IsDamaged(const TableFile& table);
// Also counts the tables and blob files in `found`.
std::size_t CountDamagedTables(const Version& version, const DamageRegistry& found = {});
TableList WithoutDamaged(TableList tables);
// Whether a damaged table in levels 0 to `deepest_level` overlaps the range.
bool MeetsDamage(const Version& version, int deepest_level, const KeyRange& range);

// The constraint that a damaged table puts on a compaction: for keys in `range`, versions newer
// than `newest` stay above it.
struct HeldRange {
  KeyRange range;
  SequenceNumber newest;  // 0 for a table of the target level, which nothing may pass.
};

// The damaged tables that affect a compaction of `level` into the next.
class Obstacles {
 public:
  Obstacles(const Version& version, int level);

  bool empty() const { return tables_.empty(); }
  // Whether all entries of `table` must stay in the upper level.
  bool Keeps(const TableFile& table) const;
  // Sorted by smallest key.
  std::vector<HeldRange> Holds(const KeyRange& range) const;
  // Counts the older damaged tables in level 0. Only tables with the same count can be compacted
  // into one level-0 table.
  std::size_t LayerOf(const TableFile& table) const;

 private:
  struct Damaged {
    std::shared_ptr<const TableFile> table;
    bool is_in_target;
  };
  std::vector<Damaged> tables_;
};

// The bytes and tables that a compaction can remove from level 0.
struct Level0Load {
  std::uint64_t bytes = 0;
  std::size_t tables = 0;
};
Level0Load LoadOfLevel0(const Version& version);

}  // namespace firn
