// SPDX-License-Identifier: Apache-2.0
//
// The two modes in which compactions start by themselves, each as one policy: facts in, and rules
// for the picker out. Background jobs share the machine with the program. Jobs that catch up
// (catch_up.h) run while the program waits in Open or Close. Every function is pure.
#pragma once

#include <cstdint>

#include "base/strong_id.h"
#include "db/compaction/picker.h"

namespace firn {

// Level 0 has one job at a time, beside those of the deeper levels.
enum class Depth : std::uint8_t { kLevel0, kDeep };

struct SchedulingFacts {
  bool is_level0_full = false;
  bool is_disk_nearly_full = false;
  bool has_range_debt = false;  // See PickerInputs.
  bool has_damaged_tables = false;
  bool has_trimmed_history = false;
  bool has_cold_tables = false;
  bool has_local_limit = false;
  bool has_merge_operators = false;  // Those of the program, not the built-in ones.
  bool compacts_when_idle = true;
  bool may_write_dense_tables = true;
  bool is_closing = false;
  bool is_backing_off = false;  // See ColdTiming.
  // See WorkBudget.
  double load = 0;
  bool is_budget_overdrawn = false;
  TableNumber aged_below{};
};

PickRules BackgroundRules(const SchedulingFacts& facts, Depth depth);

// Jobs that free space have an allowance of their own, so a catch-up asks for those first.
enum class CatchUpGoal : std::uint8_t { kSpace, kAnyWork };
struct CatchUpFacts {
  TableNumber inherited_below{};  // Earlier runs have written the files with a smaller number.
  std::uint64_t combined_bytes_max = 0;  // See PickRules.
  bool may_download = false;
};
PickRules CatchUpRules(const SchedulingFacts& facts, Depth depth, CatchUpGoal goal,
                       const CatchUpFacts& run);

}  // namespace firn
