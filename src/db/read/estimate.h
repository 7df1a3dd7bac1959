// SPDX-License-Identifier: Apache-2.0
//
// Estimates how much data a key range holds.
#pragma once

#include "db/read/scan_bounds.h"
#include "db/tree/view.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

// Takes the range's share of table blocks or memtable nodes. May read the index of tables that
// straddle a bound.
Result<RangeEstimate> EstimateRange(const View& view, const ScanBounds& bounds);

}  // namespace firn
