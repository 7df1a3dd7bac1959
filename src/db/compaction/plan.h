// SPDX-License-Identifier: Apache-2.0
//
// A compaction as a value, and how a choice of tables becomes one: it takes what they overlap in
// the next level, and goes around damaged tables (damage.h). Every function is pure.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/strong_id.h"
#include "db/version/damage.h"
#include "db/version/version.h"
#include "firn/options.h"

namespace firn {

using TableSpan = std::span<const std::shared_ptr<const TableFile>>;

struct CompactionInput {
  int level = 0;
  TableList tables;  // In the level's order.
};

// The part of the tree that a compaction reads or writes.
struct PlanBounds {
  int level = 0;
  int target_level = 0;
  KeyRange range;
  std::uint64_t leaving_bytes = 0;  // What moves out of `level`, as TableMeta::quick_bytes.

  // Whether the two must not run side by side. Level 0 has one job at a time.
  bool ConflictsWith(const PlanBounds& other) const;
};

enum class PlanKind : std::uint8_t {
  // Reads the inputs, and replaces them with its outputs (job.h).
  kRewrite,
  // No input overlaps another or anything in the target: the tables change level unread.
  kTrivialMove,
  // All input keys are obsolete (version_filter.h), so the tables are dropped unread.
  kDeleteOnly,
  // The only input is damaged and is rewritten in its level (salvage.h).
  kSalvage,
  // Drops the garbage of a blob file (blob_rewrite.h). Has no inputs, and thus no bounds.
  kBlobRewrite,
  // Overlaps a damaged table, so it cannot run as one job. PlanNextMove takes a level at a time.
  kByLevel,
};

// The chunks of a blob file with ordinals in [begin, end), and the codec that they should have.
struct ChunkSpan {
  std::uint32_t begin = UINT32_MAX;
  std::uint32_t end = 0;
  Compression compression = Compression::kNone;
};

// Whether a plan rewrites its tables or its blob file densely (settling.h).
enum class Settling : std::uint8_t {
  kNo,
  kAlso,  // If that gains enough. The plan runs either way.
  kOnly,  // Otherwise the file is marked as settled, and stays.
};

struct CompactionPlan {
  PlanKind kind = PlanKind::kRewrite;
  std::vector<CompactionInput> inputs{};  // Shallowest level first, levels without tables left out.
  int target_level = 0;
  TableList left_out{};      // Target tables within the range in which no input has a key.
  TableList grandparents{};  // The level below the target, in key order; guides output cuts.
  TableList empty_tables{};  // Tables without entries, removed along with the inputs.
  // Constraints from the damaged tables that the plan skips, or the keys that FirstKeysOf leaves.
  std::vector<HeldRange> holds{};
  BlobFileId blob_file{};                 // For kBlobRewrite.
  std::vector<ChunkSpan> recompressed{};  // For kBlobRewrite. Ascending.
  // For a manual compaction: leaves no garbage and no old codec in the inputs' blob files.
  bool purges_blob_files = false;
  // Outputs end where the grandparents do, which are then the last level (stack_picker.h).
  bool is_tiered = false;
  // The job installs its outputs as it goes (job.h). PlanRunner decides that.
  bool has_steps = false;
  // A step ends with each input of the target level, so that this can be deleted.
  bool is_short_of_space = false;
  Settling settling = Settling::kNo;

  // Level 0 counts its tables, so a job within it has only one output.
  bool may_have_steps() const { return target_level > 0; }
  std::uint64_t input_bytes() const;
  std::vector<TableNumber> input_numbers() const;         // Ascending.
  std::vector<BlobFileId> referenced_blob_files() const;  // Ascending.
  bool reads_cold_table() const;
  KeyRange range() const;
  PlanBounds bounds() const;
  // The inputs in the target level, if others move down to them.
  TableSpan targets() const;
};

// Whether the job would download a table or a blob file.
bool ReadsColdFile(const CompactionPlan& plan, const Version& version);

KeyRange RangeOf(TableSpan tables);
// Like Version::Overlapping for a sorted level, in logarithmic time.
TableSpan OverlapIn(const Version& version, int level, const KeyRange& range);
// The tables of a level that can move down, in its order.
TableList MovableTables(const Version& version, int level);

// Whether the table is narrowed, and a compaction can read the rest.
bool IsUnfinished(const std::shared_ptr<const TableFile>& table);
// What an interrupted job has left in level 0: the newest such table and the older ones, except
// those that it has held back above damage. A job that took more would start again at an earlier
// key, and brief runs would never end it.
TableList UnfinishedInLevel0(const Version& version);

// A running job can find a table damaged at any time, also after a caller has chosen it. Each of
// these functions returns nullopt if no intact input is left.

// Plans to compact tables of `level` into the next, without the target tables in `left_out`.
std::optional<CompactionPlan> PlanDown(const Version& version, int level, TableSpan tables,
                                       TableList left_out = {});
// Plans to rewrite adjacent intact tables within their level. In level 0 they must be the newest.
std::optional<CompactionPlan> PlanInPlace(const Version& version, int level, TableSpan tables);
// Plans to compact a whole level into the next. Returns nullopt if nothing would change.
std::optional<CompactionPlan> PlanLevel(const Version& version, int level, TableList left_out = {});
// Plans to compact all tables that overlap `range` (default: all keys) into the deepest of their
// levels, at least level 1. Returns nullopt if there is nothing to compact.
std::optional<CompactionPlan> PlanRange(const Version& version,
                                        const std::optional<KeyRange>& range);
// Plans the next job that moves `range` down from `level`: all of level 0, or one deeper table.
// Returns nullopt when nothing more can move.
std::optional<CompactionPlan> PlanNextMove(const Version& version, int level,
                                           const KeyRange& range);
// Plans to rewrite one table. Returns nullopt if it is missing or damaged.
std::optional<CompactionPlan> PlanRewrite(const Version& version, int level, TableNumber number);
// Shrinks the plan to the oldest level-0 tables that fit in `bytes_max`, keeping at least one.
CompactionPlan OldestOf(const CompactionPlan& plan, const Version& version,
                        std::uint64_t bytes_max);
// Shrinks a plan that moves one table down to the first target tables that fit in `bytes_max`
// beside it, keeping at least one. The table's later keys are written back to its level.
CompactionPlan FirstKeysOf(CompactionPlan plan, std::uint64_t bytes_max);

}  // namespace firn
