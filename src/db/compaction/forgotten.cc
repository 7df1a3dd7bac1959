// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/forgotten.h"

#include <string_view>

namespace firn {
namespace {

// Whether range tombstones up to `seen_by_all` hide all that the table may hold.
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

// The first table below level 0 that is free and of which `is_worth_it` says yes.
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

// Of a table that is written again for them alone.
constexpr double kHiddenShareMin = 0.25;
constexpr int kTombstonesMax = 64;

// The share counts what is hidden for certain, and needs a table that somebody has read.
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
    CompactionPlan plan;
    plan.inputs = {{.level = level, .tables = {}}};
    plan.target_level = level;
    for (const auto& table : version.Overlapping(level, range)) {
      if (retention.Forgets(table->meta().smallest_key()) &&
          retention.Forgets(table->meta().largest_key())) {
        plan.inputs.front().tables.push_back(table);
      }
    }
    plan.forgets = true;
    if (!plan.inputs.front().tables.empty() && !IsBlocked(plan, busy)) {
      return plan;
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
    CompactionPlan plan;
    plan.inputs = {{.level = level, .tables = {}}};
    plan.target_level = level;
    plan.forgets = true;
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
