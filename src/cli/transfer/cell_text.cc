// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/cell_text.h"

#include <algorithm>

#include "base/saved_text.h"
#include "base/text/ascii.h"
#include "cli/transfer/json_text.h"
#include "cli/transfer/record.h"

namespace firn::transfer {

Result<void> AppendCellText(std::string& row, std::string_view text, CellStyle style) {
  if (!IsValidUtf8(text) || text.contains('\0')) {
    return BadInput(
        "has binary data, which CSV and TSV cannot hold: dump keys and values as JSON Lines");
  }
  // A spreadsheet may split at any of these separators.
  const auto is_special = [](char c) {
    return c == '"' || c == ',' || c == ';' || c == '\t' || c == '\r' || c == '\n';
  };
  // A load drops a byte order mark at the start of a row.
  const bool is_quoted = style.is_quoted || std::ranges::any_of(text, is_special) ||
                         text::Trim(text).size() != text.size() || text.starts_with(kByteOrderMark);
  row.append(is_quoted ? 1 : 0, '"');
  row.append(style.is_guarded ? 1 : 0, '\'');
  for (std::size_t quote = text.find('"'); quote != text.npos; quote = text.find('"')) {
    row.append(text.substr(0, quote + 1)) += '"';
    text.remove_prefix(quote + 1);
  }
  row.append(text).append(is_quoted ? 1 : 0, '"');
  return {};
}

}  // namespace firn::transfer
