// SPDX-License-Identifier: Apache-2.0
//
// Decides what to compact. Each candidate has a gain, which is the space that it frees and the read
// cost that it removes, and a cost, which is the bytes that it writes. A level that is over its
// limit gives up its best candidate, whatever that costs. Any other must gain at least its cost.
// Space is worth more as the disk fills, and any cost once it is full.
// A cold input adds its download to the cost. layout_policy.h has what differs under tiered limits.
//
// Pure: no clock, I/O or state, so golden tests can record every decision. The time is linear in
// the number of tables, times its logarithm.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/strong_id.h"
#include "db/compaction/accounting.h"
#include "db/compaction/blob_accounts.h"
#include "db/compaction/plan.h"
#include "db/version/levels.h"

namespace firn {

// What becomes of the best job if it would download an input.
enum class ColdInputs : std::uint8_t {
  kRead,
  kPostponed,  // No other job takes its place.
  kAvoided,    // The next best job runs instead.
};

// See PickRules::have_scans_paid.
inline constexpr double kScannedLevel0Price = 32;

// What the caller's mode allows (scheduling.h).
struct PickRules {
  // See WriteRate::load. The higher it is, the less a gain counts that the levels will bring
  // anyway.
  double load = 1;
  // Options::compact_when_idle is off: only gains count that no other compaction would reach.
  bool is_minimal = false;
  bool may_reclaim = true;
  // Scans have spent as much on memtables and level 0 as a compaction would take. Each byte that
  // leaves level 0 then gains kScannedLevel0Price, at any load.
  bool have_scans_paid = false;
  TableNumber settles_below{};  // Files with a smaller number may settle (settling.h).
  // Admits only jobs that free at least what they write, or anything on a full disk.
  bool must_free_space = false;
  bool may_filter = true;
  bool may_fold_operands = true;
  ColdInputs cold_inputs = ColdInputs::kRead;
  // A job within level 0 has a single step, so it combines at most this many bytes.
  std::uint64_t combined_bytes_max = UINT64_MAX;

  double idleness() const { return is_minimal ? 0 : 1 - load; }
};

struct PickerInputs {
  const Version& version;
  const LevelLimits& limits;
  const Accounts& accounts;  // A table without an account gains nothing.
  const BlobAccounts* blob_accounts = nullptr;
  std::vector<PlanBounds> running{};
  std::vector<BlobFileId> blob_files_in_rewrite{};
  // The levels that the plan may start from. Blob files belong to the last.
  int first_level = 0;
  int last_level = kLevelCount - 1;
  PickRules rules{};
  bool has_range_debt = false;  // Range tombstones exceed their share of the memory.
  std::uint64_t table_entries_max = UINT64_MAX;  // The most that fit in one output.
  // The disk space that is left for puts, and for a compaction, which may also use the reserve.
  std::uint64_t room_bytes = UINT64_MAX;
  std::uint64_t available_bytes = UINT64_MAX;
  std::uint64_t dense_bytes_min = 0;  // A smaller file does not settle.
  bool is_at_rest = false;            // See cold_timing.h.
};

// In order of precedence.
enum class PickReason : std::uint8_t {
  kDamaged,    // A table awaits salvage. The caller knows that.
  kObsolete,   // Tables hold nothing but garbage.
  kIsolated,   // Level-0 tables overlap nothing and move down unread.
  kSmallRuns,  // Level 0 has too many tables, but is not yet worth moving down.
  kLevel0Full,
  kRangeDebt,
  kReclaim,  // The gain is at least the cost, or the disk is full.
  kLevelFull,
  kUnfinished,  // An interrupted job has left narrowed tables.
  kUnsettled,   // A file is not yet dense, and nothing else runs. Its cost is uncompressed.
};

struct Decision {
  PickReason reason;
  double gain = 0;
  double cost = 0;
  CompactionPlan plan{};
};

// Returns the best compaction that conflicts with no running one, if any is worthwhile.
std::optional<Decision> PickCompaction(const PickerInputs& inputs);

// Whether tombstones are so many, and so dense, that skipping them slows reads, as in a queue.
bool AreTombstonesDense(std::uint64_t tombstones, std::uint64_t entries);

}  // namespace firn
