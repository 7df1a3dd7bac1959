// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/view.h"

namespace firn {

// Whether an operand of the key may lie above what a merge of `inputs` into `target_level` writes:
// in a memtable, or in another table of an upper level. Reads no file. `inputs` ascend.
bool HasOperandAbove(const View& view, std::string_view key, int target_level,
                     const std::vector<TableNumber>& inputs);

}  // namespace firn
