// SPDX-License-Identifier: Apache-2.0
//
// Remembers the tables that compactions found damaged, and decides when to salvage each
// (salvage.h): immediately, again later if a read failed or space was short, or never. Until then
// compactions skip all of the table (damage.h). Thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <span>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "db/compaction/plan.h"
#include "db/version/table_output.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

class EventLog;
class Tree;
struct EngineSetup;

class Salvager {
 public:
  Salvager(const EngineSetup& setup, Tree& tree, EventLog& events)
      : setup_(setup), tree_(tree), events_(events) {}

  // Records the damaged inputs of a job that failed with `error`. Returns whether any of them is
  // new. The next plan skips those, so it can run without a delay.
  bool NoteDamage(const Error& error, std::span<const TableNumber> inputs);
  bool has_damaged_tables() const;

  // Returns a salvage in these levels that is due, and conflicts with no running plan.
  std::optional<CompactionPlan> Pick(int first_level, int last_level,
                                     std::span<const PlanBounds> running) const;
  // Runs such a plan. A table that cannot be rewritten stays, which is no error. An error from
  // `pause` cancels the salvage, which stays due.
  Result<CompactionResult> Run(const CompactionPlan& plan, TableOutput::Setup output,
                               const std::function<Result<void>()>& pause);

 private:
  const EngineSetup& setup_;
  Tree& tree_;
  EventLog& events_;
  mutable Mutex mutex_;
  // With the earliest time to try.
  std::map<TableNumber, std::chrono::nanoseconds> damaged_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
