// SPDX-License-Identifier: Apache-2.0
//
// Finds the header of a CSV or TSV file, and with it the separator. The header is the first row
// that names the columns which the load needs, so the rows below it never influence the choice.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "cli/transfer/file_format.h"
#include "cli/transfer/table_row.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

struct TableHeader {
  Dialect dialect{};
  std::vector<std::string> names{};  // Trimmed. Some may be empty.
  bool is_quoted = false;            // Its first cell.
  std::vector<std::size_t> key_columns{};
  std::optional<std::size_t> value_column{};
};

// Consumes the header and what precedes it.
Result<TableHeader> ReadTableHeader(TextInput& input, const InputOptions& options);

}  // namespace firn::transfer
