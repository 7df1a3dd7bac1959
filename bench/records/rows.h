// SPDX-License-Identifier: Apache-2.0
//
// Measures one engine on one set of real records. ../README.md describes the rows.
#pragma once

#include <string>

#include "engines.h"
#include "record_set.h"
#include "stats.h"

namespace firn::bench {

struct RecordsJob {
  const RecordSet& set;
  const EngineKind& engine;
  EngineOptions options;  // The codec, blob files, and an empty directory.
  Strings rows;           // Besides the load, runs the rows whose names contain one of these.
  double effort;          // Scales the length of each row.
  bool has_equal_caches;  // Adds Firn's overhead to its budget, as RocksDB's is not counted either.
};

// Returns a line for each figure: its name, a tab and its value. Lower values are better.
std::string MeasureRows(const RecordsJob& job);

}  // namespace firn::bench
