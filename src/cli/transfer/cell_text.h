// SPDX-License-Identifier: Apache-2.0
//
// Writes one cell of CSV or TSV.
#pragma once

#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::transfer {

struct CellStyle {
  bool is_guarded = false;
  bool is_quoted = false;  // Even if the text needs no quotes.
};

// Refuses binary data.
Result<void> AppendCellText(std::string& row, std::string_view text, CellStyle style);

}  // namespace firn::transfer
