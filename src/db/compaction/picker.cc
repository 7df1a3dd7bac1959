// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/picker.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/check.h"

namespace firn {

namespace {

// Maximum bytes that an optional compaction may read per byte gained. The cost for level 0 includes
// the deeper compactions that it triggers.
constexpr std::uint64_t kIdleLevel0CostMax = 10;
constexpr std::uint64_t kIdleDeepCostMax = 8;
constexpr std::uint64_t kIdleDeletedBytesMin = std::uint64_t{1} << 20;
// This many tombstones slow reads enough to justify a compaction, however few bytes they free.
constexpr std::uint64_t kManyTombstones = 16'384;
// Fewer tombstones than this do not slow reads noticeably.
constexpr std::uint64_t kDeletionsMin = 4'096;
// Maximum entries per tombstone to trigger a compaction, when idle and under write load.
constexpr std::uint64_t kIdleEntriesPerTombstone = 8;
constexpr std::uint64_t kBusyEntriesPerTombstone = 2;
// At least one in this many versions must be hidden from all readers.
constexpr std::uint64_t kVersionsPerHidden = 3;

// Level 0 waits while level 1 exceeds this multiple of its target size.
constexpr double kLevel1FullnessMax = 4;

std::uint64_t BytesOf(const TableList& tables) {
  std::uint64_t bytes = 0;
  for (const auto& table : tables) {
    bytes += table->meta().bytes();
  }
  return bytes;
}

KeyRange RangeOf(const TableList& tables) {
  KeyRange range;
  for (const auto& table : tables) {
    range.Extend(table->meta());
  }
  return range;
}

bool OverlapsAny(const TableList& tables, const TableFile& candidate) {
  KeyRange range;
  range.Extend(candidate.meta());
  return std::ranges::any_of(tables, [&](const auto& table) {
    return table.get() != &candidate && range.Overlaps(table->meta());
  });
}

// Completes a plan whose inputs are chosen. Damaged tables stay where they are.
CompactionPlan Finish(const Version& version, std::vector<CompactionInput> inputs,
                      int target_level) {
  CompactionPlan plan;
  for (CompactionInput& input : inputs) {
    input.tables = WithoutDamaged(std::move(input.tables));
    if (!input.tables.empty()) {
      plan.inputs.push_back(std::move(input));
    }
  }
  const int level = plan.inputs.front().level;
  if (level < target_level) {
    plan.holds = Obstacles(version, level).Holds(plan.range());
  }
  plan.target_level = target_level;
  if (target_level + 1 < kLevelCount) {
    plan.grandparents = version.Overlapping(target_level + 1, plan.range());
  }
  if (level == 0) {
    plan.in_parts = target_level == 1;
    plan.empty_tables = version.empty_tables();
  }
  return plan;
}

// Moves level-0 tables that overlap neither each other nor level 1, as after a sequential fill.
std::optional<CompactionPlan> MoveIsolated(const Version& version, const BusyTables& busy) {
  const TableList& level0 = version.level0_newest_first();
  TableList isolated;
  for (const auto& table : level0) {
    if (!busy.contains(table->meta().name.number) && !IsDamaged(*table) &&
        !OverlapsAny(level0, *table) && !OverlapsAny(version.tables(1), *table)) {
      isolated.push_back(table);
    }
  }
  if (isolated.empty()) {
    return std::nullopt;
  }
  CompactionPlan plan = Finish(version, {{.level = 0, .tables = std::move(isolated)}}, 1);
  plan.trivial_move = true;
  return plan;
}

// Takes all of level 0, because leaving an old table behind would put newer data below it. Adds the
// level-1 tables that overlap the movable ones. Returns nullopt if nothing would change.
std::optional<CompactionPlan> PlanLevel0(const Version& version) {
  const TableList& level0 = version.level0_newest_first();
  if (LoadOfLevel0(version).tables == 0) {
    return std::nullopt;
  }
  const Obstacles obstacles(version, 0);
  TableList going = WithoutDamaged(level0);
  std::erase_if(going, [&obstacles](const auto& table) { return obstacles.Keeps(*table); });
  TableList below = going.empty() ? TableList() : version.Overlapping(1, RangeOf(going));
  return Finish(version, {{.level = 0, .tables = level0}, {.level = 1, .tables = std::move(below)}},
                1);
}

// Whether the plan reads or replaces a table that is busy.
bool IsBlocked(const CompactionPlan& plan, const BusyTables& busy) {
  return std::ranges::any_of(plan.inputs, [&busy](const CompactionInput& input) {
    return std::ranges::any_of(input.tables, [&busy](const auto& table) {
      return busy.contains(table->meta().name.number);
    });
  });
}

std::optional<CompactionPlan> UnlessBlocked(std::optional<CompactionPlan> plan,
                                            const BusyTables& busy) {
  return plan && !IsBlocked(*plan, busy) ? std::move(plan) : std::nullopt;
}

// Plans one movable table of a sorted level with the tables that it overlaps in the next.
CompactionPlan PlanTable(const Version& version, int level,
                         const std::shared_ptr<const TableFile>& table) {
  KeyRange range;
  range.Extend(table->meta());
  TableList below = version.Overlapping(level + 1, range);
  const bool trivial_move = below.empty();
  CompactionPlan plan = Finish(
      version,
      {{.level = level, .tables = {table}}, {.level = level + 1, .tables = std::move(below)}},
      level + 1);
  plan.trivial_move = trivial_move;
  return plan;
}

// The data that tombstones may delete.
struct Contents {
  std::uint64_t bytes = 0;
  std::uint64_t entries = 0;

  void Add(const TableFile& table) {
    bytes += table.meta().bytes();
    entries += table.meta().properties.entry_count;
  }
  // Estimates the bytes deleted, assuming that each tombstone matches an entry.
  std::uint64_t BytesDeletedBy(std::uint64_t tombstones) const {
    const double each =
        static_cast<double>(bytes) / static_cast<double>(std::max<std::uint64_t>(entries, 1));
    return static_cast<std::uint64_t>(each * static_cast<double>(std::min(tombstones, entries)));
  }
};

// Estimates the bytes that the upper inputs' tombstones delete in the target level.
std::uint64_t BytesDeletedBy(const CompactionPlan& plan) {
  std::uint64_t tombstones = 0;
  Contents target;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      if (input.level < plan.target_level) {
        tombstones += table->meta().properties.tombstone_count;
      } else {
        target.Add(*table);
      }
    }
  }
  return target.BytesDeletedBy(tombstones);
}

// The compaction debt of `level` (at least 1) and below after it receives `arriving` bytes.
std::uint64_t DebtFrom(const Version& version, int level, std::uint64_t arriving,
                       const LevelLimits& limits) {
  std::uint64_t debt = 0;
  for (; level + 1 < kLevelCount; ++level) {
    const std::uint64_t held = version.bytes(level) + arriving;
    if (held <= limits.MaxBytes(level)) {
      break;
    }
    arriving = held - limits.MaxBytes(level);
    // Each byte passed down rewrites its share of the next level.
    const double share = static_cast<double>(arriving) / static_cast<double>(held);
    debt += arriving +
            static_cast<std::uint64_t>(share * static_cast<double>(version.bytes(level + 1)));
  }
  return debt;
}

// Picks the table with the lowest write amplification. Ties go to the first in key order.
std::optional<CompactionPlan> PickTable(const Version& version, int level, const BusyTables& busy) {
  const Obstacles obstacles(version, level);
  std::optional<CompactionPlan> best;
  double best_cost = 0;
  for (const auto& table : version.tables(level)) {
    if (IsDamaged(*table) || obstacles.Keeps(*table)) {
      continue;
    }
    CompactionPlan plan = PlanTable(version, level, table);
    if (IsBlocked(plan, busy)) {
      continue;
    }
    const double cost = static_cast<double>(plan.input_bytes()) /
                        static_cast<double>(std::max<std::uint64_t>(1, table->meta().bytes()));
    if (!best || cost < best_cost) {
      best = std::move(plan);
      best_cost = cost;
    }
  }
  return best;
}

// Whether the table has enough tombstones. The threshold is lower when idle.
bool Deletes(const TableFile& table, bool under_write_load) {
  const TableProperties& about = table.meta().properties;
  return under_write_load
             ? about.tombstone_count >= kDeletionsMin &&
                   about.tombstone_count * kBusyEntriesPerTombstone >= about.entry_count
             : about.tombstone_count > 0 &&
                   about.tombstone_count * kIdleEntriesPerTombstone >= about.entry_count;
}

// Whether the tombstones may delete an eighth of the deeper entries in `range`. Sparse tombstones
// can wait until their level is due.
bool DeletesMuchBelow(const Version& version, int level, const KeyRange& range,
                      std::uint64_t tombstones) {
  Contents below;
  for (++level; level <= version.deepest_level(); ++level) {
    for (const auto& table : version.Overlapping(level, range)) {
      below.Add(*table);
    }
  }
  return below.entries <= kIdleDeepCostMax * tombstones;
}

// Picks the first table below level 0 that is not busy and satisfies `is_worth_it`.
template <typename IsWorthIt>
std::optional<CompactionPlan> PickRewriteOf(const Version& version, const BusyTables& busy,
                                            IsWorthIt&& is_worth_it) {
  for (int level = 1; level <= version.deepest_level(); ++level) {
    for (const auto& table : version.tables(level)) {
      if (!busy.contains(table->meta().name.number) && is_worth_it(*table)) {
        if (auto plan = PickRewrite(version, level, table->meta().name.number)) {
          return plan;
        }
      }
    }
  }
  return std::nullopt;
}

}  // namespace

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

std::uint64_t CompactionPlan::input_bytes() const {
  std::uint64_t bytes = 0;
  for (const CompactionInput& input : inputs) {
    bytes += BytesOf(input.tables);
  }
  return bytes;
}

KeyRange CompactionPlan::range() const {
  KeyRange range;
  for (const CompactionInput& input : inputs) {
    for (const auto& table : input.tables) {
      range.Extend(table->meta());
    }
  }
  return range;
}

double Fullness(const Version& version, int level, const LevelLimits& limits) {
  const auto bytes_max = static_cast<double>(limits.MaxBytes(level));
  if (level > 0) {
    return static_cast<double>(version.bytes(level)) / bytes_max;
  }
  const Level0Load load = LoadOfLevel0(version);
  const double by_bytes = static_cast<double>(load.bytes) / bytes_max;
  const double by_tables =
      static_cast<double>(load.tables) / static_cast<double>(limits.level0_tables_max);
  return std::max(by_bytes, by_tables);
}

std::uint64_t CompactionDebt(const Version& version, const LevelLimits& limits) {
  if (Fullness(version, 0, limits) < 1) {
    return 0;
  }
  const std::uint64_t level0 = version.bytes(0);
  return level0 + version.bytes(1) + DebtFrom(version, 1, level0, limits);
}

bool Level0Waits(const Version& version, const LevelLimits& limits) {
  return Fullness(version, 1, limits) > kLevel1FullnessMax;
}

std::optional<CompactionPlan> PickLevel0(const Version& version, const LevelLimits& limits,
                                         const BusyTables& busy) {
  if (Fullness(version, 0, limits) < 1) {
    return std::nullopt;
  }
  if (auto move = MoveIsolated(version, busy)) {
    return move;
  }
  return Level0Waits(version, limits) ? std::nullopt : UnlessBlocked(PlanLevel0(version), busy);
}

std::optional<CompactionPlan> PickIdleLevel0(const Version& version, const LevelLimits& limits,
                                             const BusyTables& busy) {
  if (version.level0_newest_first().empty()) {
    return std::nullopt;
  }
  if (auto move = MoveIsolated(version, busy)) {
    return move;
  }
  const std::uint64_t level0 = LoadOfLevel0(version).bytes;
  auto merge = level0 == 0 ? std::nullopt : UnlessBlocked(PlanLevel0(version), busy);
  if (!merge) {
    return std::nullopt;
  }
  const std::uint64_t deleted = BytesDeletedBy(*merge);
  const std::uint64_t arriving = level0 - std::min(level0, deleted);
  const std::uint64_t cost = merge->input_bytes() + DebtFrom(version, 1, arriving, limits);
  return cost <= kIdleLevel0CostMax * (level0 + deleted) ? std::move(merge) : std::nullopt;
}

bool IsQueueWorkload(std::uint64_t tombstones, std::uint64_t entries) {
  return tombstones >= kManyTombstones && 3 * tombstones >= entries;
}

bool IsFlushWorthwhile(const Version& version, std::uint64_t tombstones) {
  if (tombstones == 0) {
    return false;
  }
  Contents all;
  for (int level = 0; level < kLevelCount; ++level) {
    for (const auto& table : version.tables(level)) {
      all.Add(*table);
      if (all.entries > kIdleDeepCostMax * tombstones) {
        return false;  // The remaining tables cannot change the result.
      }
    }
  }
  return tombstones >= kManyTombstones || all.BytesDeletedBy(tombstones) >= kIdleDeletedBytesMin;
}

// Picks the first table below level 0 whose tombstones alone justify a compaction.
std::optional<CompactionPlan> PickDeepDeletions(const Version& version, bool under_write_load,
                                                const BusyTables& busy) {
  for (int level = 1; level < version.deepest_level(); ++level) {
    std::optional<Obstacles> obstacles;  // Built lazily.
    for (const auto& table : version.tables(level)) {
      if (!Deletes(*table, under_write_load) || IsDamaged(*table)) {
        continue;  // Keeps an idle process from computing the overlap of every table.
      }
      if (!obstacles) {
        obstacles.emplace(version, level);
      }
      if (obstacles->Keeps(*table) ||
          (under_write_load && !DeletesMuchBelow(version, level, RangeOf({table}),
                                                 table->meta().properties.tombstone_count))) {
        continue;
      }
      CompactionPlan plan = PlanTable(version, level, table);
      if (plan.input_bytes() <= kIdleDeepCostMax * BytesDeletedBy(plan) && !IsBlocked(plan, busy)) {
        return plan;
      }
    }
  }
  return std::nullopt;
}

std::optional<CompactionPlan> PickLevel0Deletions(const Version& version, const BusyTables& busy) {
  const TableList& level0 = version.level0_newest_first();
  for (std::size_t i = 0; i < level0.size(); ++i) {
    if (!Deletes(*level0[i], /*under_write_load=*/true) || IsDamaged(*level0[i]) ||
        Obstacles(version, 0).Keeps(*level0[i])) {
      continue;
    }
    // Older overlapping tables must not stay above it.
    TableList tables = {level0[i]};
    Contents below;
    for (std::size_t older = i + 1; older < level0.size(); ++older) {
      if (OverlapsAny(tables, *level0[older])) {
        tables.push_back(level0[older]);
        below.Add(*level0[older]);
      }
    }
    TableList level1 = version.Overlapping(1, RangeOf(tables));
    for (const auto& table : level1) {
      below.Add(*table);
    }
    const bool is_isolated =
        tables.size() == 1 && level1.empty() && !OverlapsAny(level0, *level0[i]);
    const std::uint64_t deleted =
        below.BytesDeletedBy(level0[i]->meta().properties.tombstone_count);
    CompactionPlan plan = Finish(
        version,
        {{.level = 0, .tables = std::move(tables)}, {.level = 1, .tables = std::move(level1)}}, 1);
    plan.trivial_move = is_isolated;
    const bool is_worth_it = plan.input_bytes() <= kIdleDeepCostMax * deleted &&
                             DeletesMuchBelow(version, 0, RangeOf({level0[i]}),
                                              level0[i]->meta().properties.tombstone_count);
    if ((is_isolated || is_worth_it) && !IsBlocked(plan, busy)) {
      return plan;
    }
  }
  return std::nullopt;
}

std::optional<CompactionPlan> PickIdleVersions(const Version& version,
                                               const ObsoleteVersionInputs& obsolete,
                                               const BusyTables& busy) {
  if (obsolete.bloom_bits_per_key == 0) {
    return std::nullopt;
  }
  return PickRewriteOf(version, busy, [&obsolete](const TableFile& table) {
    const TableProperties& about = table.meta().properties;
    const std::uint64_t keys =
        std::min(about.entry_count, about.filter_bits / obsolete.bloom_bits_per_key);
    const SequenceNumber oldest_reader =
        obsolete.retention.KeepsAnyOf(table.meta())
            ? std::min(obsolete.oldest_reader, obsolete.retention.since)
            : obsolete.oldest_reader;
    return about.filter_bits > 0 && about.largest_sequence <= oldest_reader &&
           (about.entry_count - keys) * kVersionsPerHidden >= about.entry_count;
  });
}

std::optional<CompactionPlan> PickDeep(const Version& version, const LevelLimits& limits,
                                       const BusyTables& busy) {
  std::vector<int> due;
  for (int level = 1; level + 1 < kLevelCount; ++level) {
    if (Fullness(version, level, limits) > 1) {
      due.push_back(level);
    }
  }
  std::ranges::sort(due, [&](int a, int b) {
    const double left = Fullness(version, a, limits);
    const double right = Fullness(version, b, limits);
    return left != right ? left > right : a < b;
  });
  for (int level : due) {
    if (auto plan = PickTable(version, level, busy)) {
      return plan;
    }
  }
  return std::nullopt;
}

CompactionPlan OldestOf(const CompactionPlan& plan, const Version& version,
                        std::uint64_t bytes_max) {
  const TableList& all = plan.inputs.front().tables;
  std::size_t first = all.size() - 1;
  std::uint64_t bytes = all[first]->meta().bytes();
  for (; first > 0 && bytes + all[first - 1]->meta().bytes() <= bytes_max; --first) {
    bytes += all[first - 1]->meta().bytes();
  }
  const TableList oldest(all.begin() + static_cast<std::ptrdiff_t>(first), all.end());
  TableList below;
  const KeyRange range = RangeOf(oldest);
  for (const auto& table : plan.inputs.size() > 1 ? plan.inputs[1].tables : TableList()) {
    if (range.Overlaps(table->meta())) {
      below.push_back(table);
    }
  }
  return Finish(version, {{.level = 0, .tables = oldest}, {.level = 1, .tables = std::move(below)}},
                1);
}

std::optional<CompactionPlan> PickStep(const Version& version, int level, const KeyRange& range) {
  if (level == 0) {
    return PlanLevel0(version);
  }
  const Obstacles obstacles(version, level);
  for (const auto& table : version.Overlapping(level, range)) {
    if (!IsDamaged(*table) && !obstacles.Keeps(*table)) {
      return PlanTable(version, level, table);
    }
  }
  return std::nullopt;
}

std::optional<CompactionPlan> PickRewrite(const Version& version, int level, TableNumber number) {
  for (const auto& table : version.tables(level)) {
    if (table->meta().name.number == number && !IsDamaged(*table)) {
      return Finish(version, {{.level = level, .tables = {table}}}, level);
    }
  }
  return std::nullopt;
}

std::optional<CompactionPlan> PlanLevel(const Version& version, int level) {
  FIRN_CHECK(level >= 0 && level + 1 < kLevelCount, level);
  if (level == 0) {
    return PlanLevel0(version);
  }
  const Obstacles obstacles(version, level);
  TableList tables = WithoutDamaged(version.tables(level));
  std::erase_if(tables, [&obstacles](const auto& table) { return obstacles.Keeps(*table); });
  if (tables.empty()) {
    return std::nullopt;
  }
  return Finish(version,
                {{.level = level, .tables = tables},
                 {.level = level + 1, .tables = version.Overlapping(level + 1, RangeOf(tables))}},
                level + 1);
}

std::optional<CompactionPlan> PlanRange(const Version& version,
                                        const std::optional<KeyRange>& range) {
  std::vector<CompactionInput> inputs;
  std::optional<KeyRange> hull = range;
  int target_level = 1;
  for (int level = 0; level < kLevelCount; ++level) {
    TableList tables = hull ? version.Overlapping(level, *hull) : version.tables(level);
    if (level == 0 && !tables.empty()) {
      tables = version.tables(0);
    }
    if (tables.empty()) {
      continue;
    }
    // Newer data must not move below older data, so include every deeper table that overlaps the
    // widened range.
    if (hull) {
      for (const auto& table : tables) {
        hull->Extend(table->meta());
      }
    }
    inputs.push_back({.level = level, .tables = std::move(tables)});
    target_level = std::max(1, level);
  }
  KeyRange all;
  bool holds_intact_table = false;
  for (const CompactionInput& input : inputs) {
    for (const auto& table : input.tables) {
      all.Extend(table->meta());
      holds_intact_table = holds_intact_table || !IsDamaged(*table);
    }
  }
  if (!holds_intact_table) {
    return std::nullopt;
  }
  // Check the widened range: entries that a multi-level compaction holds above a damaged table
  // would end up above newer versions in the levels between.
  const bool meets_damage = MeetsDamage(version, target_level, all);
  CompactionPlan plan = Finish(version, std::move(inputs), target_level);
  plan.meets_damage = meets_damage;
  return plan;
}

namespace {

// Whether range tombstones up to `seen_by_all` hide the entire table.
bool IsHidden(const TableMeta& table, const RangeSet& range_tombstones,
              SequenceNumber seen_by_all) {
  for (std::string_view key = table.smallest_key();;) {
    const RangeCover cover = range_tombstones.At(key, seen_by_all);
    if (cover.sequence <= table.properties.largest_sequence) {
      return false;
    }
    if (!cover.upper || *cover.upper > table.largest_key()) {
      return true;
    }
    key = *cover.upper;
  }
}

// Thresholds for rewriting a table only because of range tombstones.
constexpr double kHiddenShareMin = 0.25;
constexpr int kTombstonesMax = 64;

// The hidden fraction is a lower bound, and can only be estimated for an open table.
bool IsMuchHidden(const TableFile& file, const RangeSet& range_tombstones,
                  SequenceNumber seen_by_all) {
  const TableMeta& table = file.meta();
  const Table* const opened = file.opened();
  double hidden = 0;
  double begin = 0;
  int tombstones = 0;
  for (std::string_view key = table.smallest_key();;) {
    const RangeCover cover = range_tombstones.At(key, seen_by_all);
    const bool is_last = !cover.upper || *cover.upper > table.largest_key();
    const double end = is_last             ? 1
                       : opened != nullptr ? opened->ApproximateFractionBefore(*cover.upper)
                                           : begin;
    hidden += cover.sequence > table.properties.largest_sequence ? end - begin : 0;
    tombstones += table.MayBeHiddenBy(cover.sequence) ? 1 : 0;
    if (hidden >= kHiddenShareMin || tombstones >= kTombstonesMax) {
      return true;
    }
    if (is_last) {
      return false;
    }
    begin = end;
    key = *cover.upper;
  }
}

}  // namespace

std::optional<CompactionPlan> PickDeleteOnlyCompaction(const Version& version,
                                                       const Retention& retention,
                                                       const BusyTables& busy) {
  if (retention.forgotten_from >= retention.forgotten_to) {
    return std::nullopt;
  }
  const KeyRange range{.smallest = retention.forgotten_from, .largest = retention.forgotten_to};
  for (int level = 1; level <= version.deepest_level(); ++level) {
    CompactionPlan plan{
        .inputs = {{.level = level, .tables = {}}}, .target_level = level, .delete_only = true};
    for (const auto& table : version.Overlapping(level, range)) {
      if (retention.Forgets(table->meta().smallest_key()) &&
          retention.Forgets(table->meta().largest_key())) {
        plan.inputs.front().tables.push_back(table);
      }
    }
    if (!plan.inputs.front().tables.empty() && !IsBlocked(plan, busy)) {
      return plan;
    }
  }
  return std::nullopt;
}

std::vector<CompactionInput> TablesWithTrimmedHistory(const Version& version,
                                                      const Retention& retention) {
  std::vector<CompactionInput> inputs;
  for (int level = 0; level <= version.deepest_level(); ++level) {
    TableList tables = WithoutDamaged(version.tables(level));
    std::erase_if(tables, [&retention](const auto& table) {
      return !retention.KeepsAnyOf(table->meta()) ||
             table->meta().properties.smallest_sequence > retention.since;
    });
    if (!tables.empty()) {
      inputs.push_back({.level = level, .tables = std::move(tables)});
    }
  }
  return inputs;
}

std::optional<CompactionPlan> PickSweep(const Version& version, const Sweep& sweep,
                                        const BusyTables& busy) {
  for (const CompactionInput& input : TablesWithTrimmedHistory(version, sweep.retention)) {
    for (const auto& table : input.tables) {
      const TableNumber number = table->meta().name.number;
      const bool is_between = input.level > 0 && input.level < version.deepest_level();
      std::optional<CompactionPlan> plan;
      if (is_between && !Obstacles(version, input.level).Keeps(*table)) {
        plan = PlanTable(version, input.level, table);  // Even a new table hides versions below.
      } else if (number <= sweep.last_table) {
        plan = input.level == 0 ? PlanLevel0(version) : PickRewrite(version, input.level, number);
      }
      if (plan) {
        return UnlessBlocked(std::move(plan), busy);
      }
    }
  }
  return std::nullopt;
}

std::optional<CompactionPlan> PickHidden(const Version& version, const LiveSnapshots& readers,
                                         const BusyTables& busy) {
  if (version.range_tombstones().empty()) {
    return std::nullopt;
  }
  const SequenceNumber seen_by_all = readers.SeenByAll(version.newest_range_tombstone());
  for (int level = 0; level <= version.deepest_level(); ++level) {
    CompactionPlan plan{
        .inputs = {{.level = level, .tables = {}}}, .target_level = level, .delete_only = true};
    for (const auto& table : version.tables(level)) {
      if (table->meta().MayBeHiddenBy(seen_by_all) && !busy.contains(table->meta().name.number) &&
          !readers.retention.KeepsAnyOf(table->meta()) &&
          IsHidden(table->meta(), version.range_tombstones(), seen_by_all)) {
        plan.inputs.front().tables.push_back(table);
      }
    }
    if (!plan.inputs.front().tables.empty()) {
      return plan;
    }
  }
  return std::nullopt;
}

std::optional<CompactionPlan> PickExpired(const Version& version, UnixTime now,
                                          const BusyTables& busy) {
  return PickRewriteOf(version, busy, [now](const TableFile& table) {
    return table.meta().half_expired_at.count() > 0 && table.meta().half_expired_at <= now;
  });
}

std::optional<CompactionPlan> PickPartlyHidden(const Version& version, const LiveSnapshots& readers,
                                               const BusyTables& busy) {
  if (version.range_tombstones().empty()) {
    return std::nullopt;
  }
  const SequenceNumber seen_by_all = readers.SeenByAll(version.newest_range_tombstone());
  return PickRewriteOf(version, busy, [&](const TableFile& table) {
    return table.meta().MayBeHiddenBy(seen_by_all) && !readers.retention.KeepsAnyOf(table.meta()) &&
           IsMuchHidden(table, version.range_tombstones(), seen_by_all);
  });
}

}  // namespace firn
