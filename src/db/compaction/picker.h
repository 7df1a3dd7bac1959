// SPDX-License-Identifier: Apache-2.0
//
// Decides what to compact. Every function is pure, given a Version and the level limits: no clock,
// I/O or state, so golden tests can record every decision. Uses leveled compaction as in LevelDB
// and RocksDB: level 0 is compacted when it has too many tables or bytes, and a deeper level one
// table at a time when it exceeds its target size. Other picks reclaim deleted and expired data.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_set>
#include <vector>

#include "base/strong_id.h"
#include "db/compaction/damage.h"
#include "db/compaction/live_snapshots.h"
#include "db/version/version.h"

namespace firn {

struct LevelLimits {
  unsigned level0_tables_max = 12;
  std::uint64_t level0_bytes_max = 0;
  std::uint64_t level1_bytes_max = 0;
  unsigned ratio = 10;  // Size ratio of adjacent levels, from level 1 down.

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
  // Replaces inputs of the target level as the job proceeds, to save space (job.h).
  bool in_parts = false;
  // The only input is damaged and is rewritten in its level (damage.h).
  bool salvages = false;
  // All input keys are obsolete (version_filter.h), so the tables are dropped unread.
  bool delete_only = false;
  TableList grandparents{};        // The level below the target, in key order; guides output cuts.
  TableList empty_tables{};        // Tables without entries, removed along with the inputs.
  std::vector<HeldRange> holds{};  // Constraints from the damaged tables that the plan skips.
  // The plan overlaps a damaged table, so its levels must be compacted one at a time.
  bool meets_damage = false;

  std::uint64_t input_bytes() const;
  KeyRange range() const;
};

// Inputs of running jobs, which no other job may pick.
using BusyTables = std::unordered_set<TableNumber>;

// A level's compaction score; it is due at 1. Level 0 uses the worse of table count and bytes.
double Fullness(const Version& version, int level, const LevelLimits& limits);

// Bytes to compact until every level is within its limit. Measures how far compaction is behind.
std::uint64_t CompactionDebt(const Version& version, const LevelLimits& limits);

// Whether level 1 is so full that it must be compacted first. A level-0 compaction would read all
// of it and block it from draining.
bool Level0Waits(const Version& version, const LevelLimits& limits);

// Picks a level-0 compaction, unless none is due, its tables are busy, or Level0Waits.
std::optional<CompactionPlan> PickLevel0(const Version& version, const LevelLimits& limits,
                                         const BusyTables& busy);

// Picks for an idle database. Level 0 is compacted early, so that reads search one sorted run
// instead of many tables. Returns nullopt if the cost outweighs the gain.
std::optional<CompactionPlan> PickIdleLevel0(const Version& version, const LevelLimits& limits,
                                             const BusyTables& busy);

// Tombstone-triggered compactions, which also run under write load. Reads must skip tombstones, so
// reaching the head of a queue would mean skipping everything ever dequeued. Picks a table of at
// least half tombstones if they free an eighth of the input. In level 0, includes the older tables
// that it overlaps.
std::optional<CompactionPlan> PickLevel0Deletions(const Version& version, const BusyTables& busy);
// An idle database accepts fewer tombstones.
std::optional<CompactionPlan> PickDeepDeletions(const Version& version, bool under_write_load,
                                                const BusyTables& busy);

// Inputs for estimating how many versions in a table are obsolete.
struct ObsoleteVersionInputs {
  SequenceNumber oldest_reader;  // The oldest snapshot, or else the latest sequence.
  Retention retention{};
  unsigned bloom_bits_per_key = 10;  // Per distinct key, so the filter size gives the key count.
};
// Picks a table to rewrite because it holds old versions for snapshots that have been released.
std::optional<CompactionPlan> PickIdleVersions(const Version& version,
                                               const ObsoleteVersionInputs& obsolete,
                                               const BusyTables& busy);

// Whether the workload resembles a queue: about as many deletes as puts, and enough to slow reads.
bool IsQueueWorkload(std::uint64_t tombstones, std::uint64_t entries);

// Whether a memtable's tombstones justify a flush. They must delete an eighth of the entries in
// tables, and either free a MiB or be very numerous.
bool IsFlushWorthwhile(const Version& version, std::uint64_t tombstones);

// Picks a compaction from the fullest level below level 0, if one is due.
std::optional<CompactionPlan> PickDeep(const Version& version, const LevelLimits& limits,
                                       const BusyTables& busy);

// Shrinks the plan to the oldest level-0 tables that fit in `bytes_max`, keeping at least one.
CompactionPlan OldestOf(const CompactionPlan& plan, const Version& version,
                        std::uint64_t bytes_max);

// Picks the next step of moving `range` down from `level`: all of level 0, or one deeper table.
// Returns nullopt when nothing more can move.
std::optional<CompactionPlan> PickStep(const Version& version, int level, const KeyRange& range);

// Plans to rewrite one table without its obsolete entries. Returns nullopt if it is missing or
// damaged.
std::optional<CompactionPlan> PickRewrite(const Version& version, int level, TableNumber number);

// Plans to compact a whole level into the next. Returns nullopt if nothing can move.
std::optional<CompactionPlan> PlanLevel(const Version& version, int level);

// Plans to compact all tables that overlap `range` (default: all keys) into the deepest of their
// levels, at least level 1. Returns nullopt if there is nothing to compact.
std::optional<CompactionPlan> PlanRange(const Version& version,
                                        const std::optional<KeyRange>& range);

// Picks tables of one level below level 0 that hold only forgotten keys.
std::optional<CompactionPlan> PickDeleteOnlyCompaction(const Version& version,
                                                       const Retention& retention,
                                                       const BusyTables& busy);

// Returns the intact tables that may hold versions which `retention` no longer needs.
std::vector<CompactionInput> TablesWithTrimmedHistory(const Version& version,
                                                      const Retention& retention);

// A series of compactions that drops all history before `retention.since`.
struct Sweep {
  Retention retention;
  TableNumber last_table;  // Later tables were written without that history.
};
// Picks the next step: moves the tables with trimmed history down, top level first, and rewrites
// those of the last level. Returns nullopt if the sweep is complete or the step's tables are busy.
std::optional<CompactionPlan> PickSweep(const Version& version, const Sweep& sweep,
                                        const BusyTables& busy);

// Picks tables of one level that range tombstones hide entirely from all readers.
std::optional<CompactionPlan> PickHidden(const Version& version, const LiveSnapshots& readers,
                                         const BusyTables& busy);

// Picks a table below level 0 to rewrite because at least half of it has expired.
std::optional<CompactionPlan> PickExpired(const Version& version, UnixTime now,
                                          const BusyTables& busy);

// Picks a table to rewrite when idle, because range tombstones hide much of it or are numerous
// enough to cost memory and time.
std::optional<CompactionPlan> PickPartlyHidden(const Version& version, const LiveSnapshots& readers,
                                               const BusyTables& busy);

}  // namespace firn
