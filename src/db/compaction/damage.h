// SPDX-License-Identifier: Apache-2.0
//
// How merges go around damaged tables. A damaged table stays where it is: for the keys in its range
// nobody knows which of them it holds, so what is newer than it must go on hiding it, and what is
// older must go on being hidden. A merge of a level into the next therefore leaves out the damaged
// tables of both, and what would pass one of them stays in the upper level, in tables that lie
// within the range of the damage (job.cc). Everything else goes down. So that the range is
// small, damaged tables are first rewritten without what can be read of them (salvage.h).
//
// Nothing here reads a file or keeps state: a damaged table is known by its object, or by what the
// manifest says of it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/strong_id.h"
#include "db/version/version.h"

namespace firn {

// Whether a table consists of nothing but blocks that could not be read when it was written. Its
// keys are not known, so it has entries without any key bytes; and more tombstones than entries
// where the empty key would explain that.
bool HoldsLostBlocks(const TableProperties& table);

// Whether merges have to leave the table where it is.
bool IsDamaged(const TableFile& table);
// How many of those there are.
std::size_t CountDamagedTables(const Version& version);
TableList WithoutDamaged(TableList tables);
// Whether one overlaps the range, in a level down to this one.
bool MeetsDamage(const Version& version, int deepest_level, const KeyRange& range);

// What a merge has to respect because of one damaged table: versions newer than `newest`, of keys
// in `range`, stay above it.
struct Hold {
  KeyRange range;
  SequenceNumber newest;  // 0 for a table of the target level, which nothing may pass.
};

// The damaged tables that a merge of `level` into the next meets.
class Obstacles {
 public:
  Obstacles(const Version& version, int level);

  bool empty() const { return tables_.empty(); }
  // Whether all that `table`, of the upper level, holds has to stay there.
  bool Keeps(const TableFile& table) const { return HolderOf(table) != nullptr; }
  // In the order of their first keys.
  std::vector<Hold> Holds(const KeyRange& range) const;
  // How many damaged tables of level 0 are older. Only what has the same number of them below it
  // can be merged into one table there.
  std::size_t LayerOf(const TableFile& table) const;

 private:
  struct Damaged {
    const TableFile* table;
    bool is_in_target;
  };
  const TableFile* HolderOf(const TableFile& table) const;

  TableList damaged_;
  std::vector<Damaged> tables_;
};

// What a merge can take out of level 0: bytes that can go down, and tables that would become fewer.
struct Level0Load {
  std::uint64_t bytes = 0;
  std::size_t tables = 0;
};
Level0Load LoadOfLevel0(const Version& version);

}  // namespace firn
