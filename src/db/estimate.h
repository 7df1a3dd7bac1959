// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "db/scan_bounds.h"
#include "db/view.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

// About how much lies within the bounds: as many as their share of the blocks of a table, or of the
// nodes of a memtable. Reads the index of tables that lie across a bound, if they are not open.
Result<RangeEstimate> EstimateOf(const View& view, const ScanBounds& bounds);

}  // namespace firn
