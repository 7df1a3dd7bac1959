// SPDX-License-Identifier: Apache-2.0
//
// Finds merge operands above a compaction.
#pragma once

#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/tree/view.h"

namespace firn {

// Whether a memtable, or a non-input table above `target_level`, may hold an operand for the key.
// Reads no file. `inputs` must be sorted.
bool HasOperandAbove(const View& view, std::string_view key, int target_level,
                     const std::vector<TableNumber>& inputs);
// Whether a memtable or a table may hold an operand for a key in the range of `table`.
bool HasOperandInRangeOf(const View& view, const TableMeta& table);

}  // namespace firn
