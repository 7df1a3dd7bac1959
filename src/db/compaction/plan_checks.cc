// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/plan_checks.h"

#include <algorithm>

#include "base/check.h"

namespace firn {
namespace {

// Includes all tables of `level` that overlap the input and that a read searches after it.
TableSpan TablesBehind(const TableList::value_type& input, const Version& version, int level) {
  if (level > 0) {
    return OverlapIn(version, level, RangeOf(TableSpan(&input, 1)));
  }
  const TableList& level0 = version.level0_newest_first();
  return {std::ranges::find(level0, input), level0.end()};
}

}  // namespace

void AssertPassesNoOlderTable(const CompactionPlan& plan, const Version& version) {
  const std::vector<TableNumber> inputs = plan.input_numbers();
  for (const CompactionInput& input : plan.inputs) {
    for (int level = input.level; level < plan.target_level; ++level) {
      for (const auto& table : input.tables) {
        const KeyRange range = RangeOf(TableSpan(&table, 1));
        for (const auto& older : TablesBehind(table, version, level)) {
          const bool is_passed = !std::ranges::binary_search(inputs, older->meta().name.number) &&
                                 range.Overlaps(older->meta()) && !IsDamaged(*older);
          FIRN_INVARIANT("I-V3", !is_passed, Describe(table->meta().name),
                         Describe(older->meta().name));
        }
      }
    }
  }
}

OutputBounds::OutputBounds(const CompactionPlan& plan)
    : bounds_(plan.bounds()), holds_(plan.holds), blob_files_(plan.referenced_blob_files()) {
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      largest_sequence_ = std::max(largest_sequence_, table->meta().properties.largest_sequence);
    }
  }
}

void OutputBounds::AssertCover(const VersionEdit& outputs, const std::string& lower,
                               const std::optional<std::string>& upper) const {
  for (const VersionEdit::Added& added : outputs.added) {
    const TableMeta& output = added.table;
    if (output.name.is_blob_file()) {
      continue;
    }
    FIRN_INVARIANT("I-C13",
                   bounds_.range.smallest <= output.smallest_key() &&
                       output.largest_key() <= bounds_.range.largest,
                   Describe(output.name));
    FIRN_INVARIANT("I-V3", output.properties.largest_sequence <= largest_sequence_,
                   Describe(output.name), output.properties.largest_sequence, largest_sequence_);
    FIRN_INVARIANT("I-C5",
                   lower <= output.smallest_key() && (!upper || output.largest_key() < *upper),
                   Describe(output.name));
    if (added.level != bounds_.target_level) {
      const bool is_held = std::ranges::any_of(
          holds_, [&output](const HeldRange& hold) { return hold.range.Overlaps(output); });
      FIRN_INVARIANT("I-C6", added.level == bounds_.level && is_held, Describe(output.name),
                     added.level);
    }
    AssertCoverBlobUses(output, outputs);
  }
}

void OutputBounds::AssertCoverBlobUses(const TableMeta& output, const VersionEdit& edit) const {
  const auto is_new = [&edit](BlobFileId id) {
    return std::ranges::any_of(
        edit.added, [id](const VersionEdit::Added& added) { return added.table.name.blob == id; });
  };
  for (const BlobUse& use : output.properties.blob_uses) {
    FIRN_INVARIANT("I-B2", std::ranges::binary_search(blob_files_, use.file) || is_new(use.file),
                   Describe(output.name), use.file);
  }
}

}  // namespace firn
