// SPDX-License-Identifier: Apache-2.0
//
// Reads a table that is stored column by column, as pandas does by default:
// {"id":{"0":7,"1":8},"name":{"0":"Ann","1":"Bob"}}. An external sort brings the cells of each row
// together, so memory does not grow with the table.
#pragma once

#include "cli/transfer/input_options.h"
#include "cli/transfer/json_cursor.h"
#include "cli/transfer/json_row.h"

namespace firn::transfer {

// Consumes one object. Each row gets its label as a first field, which IndexName names.
Result<void> ReadJsonColumns(JsonCursor& cursor, const InputOptions& options, JsonRowReader& rows);

}  // namespace firn::transfer
