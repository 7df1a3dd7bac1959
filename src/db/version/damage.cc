// SPDX-License-Identifier: Apache-2.0
#include "db/version/damage.h"

#include <algorithm>
#include <vector>

namespace firn {

namespace {

KeyRange RangeOf(const TableFile& table) {
  KeyRange range;
  range.Extend(table.meta());
  return range;
}

bool Contains(const TableFile& outer, const TableFile& inner) {
  return outer.meta().smallest_key() <= inner.meta().smallest_key() &&
         inner.meta().largest_key() <= outer.meta().largest_key();
}

bool IsOlder(const TableFile& a, const TableFile& b) {
  return a.meta().properties.largest_sequence < b.meta().properties.largest_sequence;
}

}  // namespace

bool HoldsLostBlocks(const TableProperties& table) {
  const bool holds_empty_key_alone =
      table.largest_key.empty() && table.tombstone_count <= table.entry_count;
  return table.block_count > 0 && table.key_bytes == 0 && !holds_empty_key_alone;
}

bool IsDamaged(const TableFile& table) {
  return table.damaged() || HoldsLostBlocks(table.meta().properties);
}

std::size_t CountDamagedTables(const Version& version, const DamageRegistry& found) {
  std::size_t count = 0;
  for (int level = 0; level < kLevelCount; ++level) {
    count += static_cast<std::size_t>(
        std::ranges::count_if(version.tables(level), [&found](const auto& table) {
          return IsDamaged(*table) || found.HasTable(table->meta().name.number);
        }));
  }
  for (const BlobFile& blob : version.blob_files()) {
    count += found.HasTable(blob.file->meta().name.number) ? 1 : 0;
  }
  return count;
}

bool MeetsDamage(const Version& version, int deepest_level, const KeyRange& range) {
  for (int level = 0; level <= deepest_level; ++level) {
    for (const auto& table : version.tables(level)) {
      if (IsDamaged(*table) && range.Overlaps(table->meta())) {
        return true;
      }
    }
  }
  return false;
}

TableList WithoutDamaged(TableList tables) {
  std::erase_if(tables, [](const auto& table) { return IsDamaged(*table); });
  return tables;
}

Obstacles::Obstacles(const Version& version, int level) {
  for (int at = level == 0 ? 0 : level + 1; at <= level + 1 && at < kLevelCount; ++at) {
    for (const auto& table : version.tables(at)) {
      if (IsDamaged(*table)) {
        tables_.push_back({.table = table, .is_in_target = at == level + 1});
      }
    }
  }
}

bool Obstacles::Keeps(const TableFile& table) const {
  return std::ranges::any_of(tables_, [&table](const Damaged& damaged) {
    return Contains(*damaged.table, table) &&
           (damaged.is_in_target || IsOlder(*damaged.table, table));
  });
}

std::vector<HeldRange> Obstacles::Holds(const KeyRange& range) const {
  std::vector<HeldRange> holds;
  for (const Damaged& damaged : tables_) {
    if (range.Overlaps(damaged.table->meta())) {
      holds.push_back({.range = RangeOf(*damaged.table),
                       .newest = damaged.is_in_target
                                     ? SequenceNumber{}
                                     : damaged.table->meta().properties.largest_sequence});
    }
  }
  std::ranges::sort(holds, {}, [](const HeldRange& hold) { return hold.range.smallest; });
  return holds;
}

std::size_t Obstacles::LayerOf(const TableFile& table) const {
  return static_cast<std::size_t>(std::ranges::count_if(tables_, [&table](const Damaged& damaged) {
    return !damaged.is_in_target && IsOlder(*damaged.table, table);
  }));
}

Level0Load LoadOfLevel0(const Version& version) {
  const TableList& level0 = version.level0_newest_first();
  const Obstacles obstacles(version, 0);
  if (obstacles.empty()) {
    return {.bytes = version.bytes(0), .tables = level0.size()};
  }
  Level0Load load;
  TableList held;
  for (const auto& table : level0) {
    if (IsDamaged(*table)) {
      continue;
    }
    if (obstacles.Keeps(*table)) {
      held.push_back(table);
    } else {
      load.bytes += table->meta().bytes();
      ++load.tables;
    }
  }
  // Overlapping held tables in the same layer can be compacted into one.
  std::size_t deepest = 1;
  for (const auto& table : held) {
    const KeyRange range = RangeOf(*table);
    const std::size_t layer = obstacles.LayerOf(*table);
    deepest = std::max(deepest,
                       static_cast<std::size_t>(std::ranges::count_if(held, [&](const auto& other) {
                         return range.Overlaps(other->meta()) && obstacles.LayerOf(*other) == layer;
                       })));
  }
  load.tables += deepest - 1;
  return load;
}

}  // namespace firn
