// SPDX-License-Identifier: Apache-2.0
//
// Decides what to compact. Everything here is a pure function of a Version and the limits of the
// levels: no clock, no I/O, no state kept between calls, so that every decision is a line in a
// golden test. Leveled compaction after LevelDB and RocksDB: level 0 is merged when it has too many
// tables or bytes, a deeper level when it holds more than its share, one table of it at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "base/strong_id.h"
#include "db/compaction/damage.h"
#include "db/compaction/version_filter.h"
#include "db/version/version.h"

namespace firn {

// --- Picker.

struct LevelLimits {
  unsigned level0_tables_max = 12;
  std::uint64_t level0_bytes_max = 0;
  std::uint64_t level1_bytes_max = 0;
  unsigned ratio = 10;  // Of level 2 to level 1, and so on down.

  // Bytes above which `level` is compacted.
  std::uint64_t MaxBytes(int level) const;
};

struct CompactionInput {
  int level = 0;
  TableList tables;  // In the level's order.
};

struct CompactionPlan {
  std::vector<CompactionInput> inputs;  // Shallowest level first, levels without tables left out.
  int target_level = 0;
  // No input overlaps another or anything in the target: the tables change level unread.
  bool trivial_move = false;
  // What of the target level is done with goes before the end, so that little room is needed
  // (job.h).
  bool in_parts = false;
  // Its one table is damaged, and is to be rewritten in its place (salvage.h).
  bool salvages = false;
  // All keys of its tables are forgotten (version_filter.h): they go unread.
  bool forgets = false;
  TableList grandparents;   // Of the level below the target, in key order: where outputs are cut.
  TableList empty_tables;   // Listed tables without entries, which go away with the inputs.
  std::vector<Hold> holds;  // Because of damaged tables, which are in no plan.
  // Of several levels, among which there is a damaged table: they have to be merged one by one.
  bool meets_damage = false;

  std::uint64_t input_bytes() const;
  std::size_t input_tables() const;
  KeyRange range() const;
};

// Tables that a running job reads: no other job may have them.
using BusyTables = std::unordered_set<TableNumber>;

// How full a level is: at 1 it is due. Level 0 counts tables and bytes, whichever is worse.
double Fullness(const Version& version, int level, const LevelLimits& limits);

// Bytes that have to be compacted before no level is too full; a measure of how far behind
// compaction is.
std::uint64_t CompactionDebt(const Version& version, const LevelLimits& limits);

// Whether level 1 is so full that it has to go down before level 0 is merged into it: a merge would
// read all of it, and nothing could go down meanwhile.
bool Level0Waits(const Version& version, const LevelLimits& limits);

// The next job from level 0 into level 1, or nothing: not due, its tables are busy, or it waits.
std::optional<CompactionPlan> PickLevel0(const Version& version, const LevelLimits& limits,
                                         const BusyTables& busy);

// What is worth doing while nobody writes. From level 0 into level 1 before it is full, so that
// reads find one sorted run instead of many tables; from a deeper level what deletes much below.
// Nothing where that would rewrite too much for what it brings.
std::optional<CompactionPlan> PickIdleLevel0(const Version& version, const LevelLimits& limits,
                                             const BusyTables& busy);
std::optional<CompactionPlan> PickIdleDeep(const Version& version, const BusyTables& busy);

// What is due for what it deletes alone, also while somebody writes: reads pass every tombstone,
// and the front of a queue would lie behind all that were ever taken out of it. A table at least
// half of which are tombstones, if they free an eighth of what has to be read; of level 0 with the
// older tables that it overlaps.
std::optional<CompactionPlan> PickLevel0Deletions(const Version& version, const BusyTables& busy);
std::optional<CompactionPlan> PickDeepDeletions(const Version& version, const BusyTables& busy);

// What tells how many versions of a table nobody can see any more.
struct VersionCensus {
  SequenceNumber oldest_reader;  // Of the open snapshots and the latest state.
  Retention retention{};
  unsigned bloom_bits_per_key = 10;  // A filter has so many for each key, however many versions.
};
// A table to be written again for what it holds beside the newest versions: it was kept for
// snapshots that are gone.
std::optional<CompactionPlan> PickIdleVersions(const Version& version, const VersionCensus& census,
                                               const BusyTables& busy);

// Whether as much is deleted as comes in, as by who takes things out of a queue, and so much that
// reads notice.
bool IsOfQueue(std::uint64_t tombstones, std::uint64_t entries);

// Whether a memtable with so many tombstones should be flushed for what they delete in tables: an
// eighth of it, and a MiB or very many entries at least.
bool IsFlushWorthwhile(const Version& version, std::uint64_t tombstones);

// The next job from the deeper level that is fullest, or nothing.
std::optional<CompactionPlan> PickDeep(const Version& version, const LevelLimits& limits,
                                       const BusyTables& busy);

// The same plan with the oldest of its tables of level 0 alone, as many as have `bytes_max` bytes
// together, and one at least.
CompactionPlan OldestOf(const CompactionPlan& plan, const Version& version,
                        std::uint64_t bytes_max);

// The next step in taking what meets `range` out of `level` into the next: of level 0 all, else one
// table. Nothing when nothing more can go down.
std::optional<CompactionPlan> PickStep(const Version& version, int level, const KeyRange& range);

// A table of `level` by itself, to be written again without what no reader needs. Nothing when it
// is not there, or damaged.
std::optional<CompactionPlan> PickRewrite(const Version& version, int level, TableNumber number);

// All of one level into the next; nothing when nothing of the level can go down.
std::optional<CompactionPlan> PlanLevel(const Version& version, int level);

// Everything that meets `range`, through all levels, into the deepest level that holds any of it
// (level 1 at least); without a range, everything. Nothing when there is nothing to merge.
std::optional<CompactionPlan> PlanRange(const Version& version,
                                        const std::optional<KeyRange>& range);

// Whether the plan reads or replaces a table that is busy.
bool IsBlocked(const CompactionPlan& plan, const BusyTables& busy);

// "L0: 3 4 + L1: 1 -> L1, cut at 7 8", "move L0: 5 -> L1",
// "L0: 3 4 -> L1, around damage in [d .. f]"
std::string Describe(const CompactionPlan& plan);

// --- Forgotten.

// Tables of one level below level 0 that hold forgotten keys alone.
std::optional<CompactionPlan> PickDeleteOnlyCompaction(const Version& version,
                                                       const Retention& retention,
                                                       const BusyTables& busy);

// Tables of one level of which range tombstones hide all from everybody.
std::optional<CompactionPlan> PickHidden(const Version& version, const LiveSnapshots& readers,
                                         const BusyTables& busy);

// A table below level 0 to be written again, since at least half of it has expired.
std::optional<CompactionPlan> PickExpired(const Version& version, UnixTime now,
                                          const BusyTables& busy);

// One to be written again while nobody writes: range tombstones hide much of it, or are so many
// that they take memory and time.
std::optional<CompactionPlan> PickPartlyHidden(const Version& version, const LiveSnapshots& readers,
                                               const BusyTables& busy);

}  // namespace firn
