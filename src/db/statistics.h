// SPDX-License-Identifier: Apache-2.0
//
// What an engine reports about its work and its levels.
#pragma once

#include <vector>

#include "db/tree/counters.h"
#include "db/tree/engine_state.h"
#include "firn/statistics.h"
#include "wal/log.h"

namespace firn {

// Fills in reads, memory and damage.
Statistics ReadStatistics(const EngineState& state, const ReadCounters& reads);
// Fills in writes, flushes and finished compactions.
void AddWriteStatistics(const WriteCounters& writes, const LogCounters& log, Statistics& s);

std::vector<LevelInfo> ListLevels(const EngineState& state);
std::vector<BlobFileInfo> ListBlobFiles(const EngineState& state);

}  // namespace firn
