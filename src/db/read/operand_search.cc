// SPDX-License-Identifier: Apache-2.0
#include "db/read/operand_search.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/tree/view.h"
#include "memtable/memtable_cursor.h"

namespace firn {
namespace {

// A key with more versions than this is assumed to have an operand.
constexpr int kVersionsMax = 8;

bool MayHoldOperand(const Memtable& memtable, const Lookup& newest) {
  Lookup lookup = newest;
  for (int i = 0; i < kVersionsMax; ++i) {
    const Found found = memtable.Find(lookup);
    if (!found || found->kind == Kind::kMerge) {
      return found.has_value();
    }
    if (found->sequence.value <= 1) {
      return false;
    }
    lookup = lookup.Before(found->sequence);
  }
  return true;
}

bool MayHoldOperand(const TableFile& table, const Lookup& lookup) {
  const TableMeta& meta = table.meta();
  return meta.holds_operands && meta.smallest_key() <= lookup.key &&
         lookup.key <= meta.largest_key() &&
         (table.opened() == nullptr || table.opened()->MayContain(lookup));
}

bool MayHoldOperandIn(const Memtable& memtable, const KeyRange& range) {
  Memtable::Cursor cursor(memtable, kSequenceMax);
  for (cursor.Seek(range.smallest); cursor.valid() && cursor.key() <= range.largest;
       cursor.Next()) {
    if (MayHoldOperand(memtable, Lookup(cursor.key(), kSequenceMax))) {
      return true;
    }
  }
  return false;
}

}  // namespace

bool HasOperandInRangeOf(const View& view, const TableMeta& table) {
  KeyRange range;
  range.Extend(table);
  bool is_in_table = false;
  view.version->ForEachTable([&](int, const TableMeta& other) {
    is_in_table |= other.holds_operands && range.Overlaps(other);
  });
  return is_in_table || MayHoldOperandIn(*view.active, range) ||
         std::ranges::any_of(view.frozen_newest_first, [&range](const FrozenMemtable& frozen) {
           return MayHoldOperandIn(*frozen.memtable, range);
         });
}

bool HasOperandAbove(const View& view, std::string_view key, int target_level,
                     const std::vector<TableNumber>& inputs) {
  const Lookup lookup(key, kSequenceMax);
  if (MayHoldOperand(*view.active, lookup) ||
      std::ranges::any_of(view.frozen_newest_first, [&lookup](const FrozenMemtable& frozen) {
        return MayHoldOperand(*frozen.memtable, lookup);
      })) {
    return true;
  }
  const auto is_above = [&](const TableFile& table) {
    return MayHoldOperand(table, lookup) &&
           !std::ranges::binary_search(inputs, table.meta().name.number);
  };
  for (int level = 0; level < target_level; ++level) {
    if (level == 0) {
      const TableList& tables = view.version->tables(0);
      if (std::ranges::any_of(tables, [&](const auto& table) { return is_above(*table); })) {
        return true;
      }
    } else if (const TableFile* table = view.version->sorted_level(level).TableFor(key);
               table != nullptr && is_above(*table)) {
      return true;
    }
  }
  return false;
}

}  // namespace firn
