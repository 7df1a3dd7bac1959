// SPDX-License-Identifier: Apache-2.0
//
// A compaction that the program asked for. It runs as one job if it can, and in steps if space is
// short or a table is damaged. Then it rewrites blob files, one at a time, to free dead values and
// to replace old codecs.
#pragma once

#include "db/compaction/plan.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

class PlanRunner;
class Salvager;
class Tree;
struct EngineSetup;
struct JobControl;

struct ManualCompactionSetup {
  const EngineSetup& engine;
  const Tree& tree;
  PlanRunner& runner;
  Salvager& salvager;
  const JobControl& control;
};

// No other compaction may run meanwhile. Fails like PlanRunner::Run; completed steps remain.
Result<CompactionResult> RunManualCompaction(CompactionPlan plan,
                                             const ManualCompactionSetup& setup);

}  // namespace firn
