// SPDX-License-Identifier: Apache-2.0
//
// Gives neighbouring entries of a compaction one sequence, which a block then stores only once
// (decision 3). The newest version of a key is raised to it, as if the same value had been written
// again at that point. No reader can tell, because the version passes neither a reader nor another
// write to its key (docs/internals/invariants.md I-C14).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/compaction/plan.h"

namespace firn {

// Whether the records are so small that their sequences would be a notable part of dense tables.
bool AreSequencesCostly(const CompactionPlan& plan);

// Not thread-safe. Each slice has a copy.
class SequenceSharing {
 public:
  struct Limits {
    // At most the oldest reader, and below every unfinished bulk load.
    SequenceNumber sequence_max;
    // A table with entries up to this one may hold operands without saying so: the earliest
    // operands had no timestamps, and do not count for TableMeta::holds_operands.
    SequenceNumber last_at_open;
    // Whether to search such tables for operands. Otherwise nothing is shared below them.
    bool may_scan = false;
  };

  SequenceSharing() = default;  // Shares nothing.
  SequenceSharing(const CompactionPlan& plan, const Version& version, const Limits& limits);

  // The sequence that the key's newest version may be raised to, or 0. Keys must ascend.
  SequenceNumber SequenceFor(std::string_view key) {
    if (next_boundary_ && key >= *next_boundary_) [[unlikely]] {
      MoveTo(key);
    }
    return current_;
  }

 private:
  // Limits the shared sequence of the keys in [lower, upper).
  struct Ceiling {
    std::string lower;
    std::string upper;
    SequenceNumber sequence;
  };

  void AddCeiling(const TableMeta& table, bool may_hold_operands);
  void MoveTo(std::string_view key);

  SequenceNumber highest_{};
  std::vector<Ceiling> ceilings_;
  SequenceNumber current_{};
  std::optional<std::string> next_boundary_;  // Where current_ may change.
};

}  // namespace firn
