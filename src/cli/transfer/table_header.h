// SPDX-License-Identifier: Apache-2.0
//
// Finds the header of a CSV or TSV file, and with it the separator. The header is the first row
// that names the columns which the load needs, so the rows below it never influence the choice.
// If the load needs none, only --header-rows makes the first row a header.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/transfer/input_options.h"
#include "cli/transfer/table_row.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

struct TableHeader {
  // Whether the column is part of the key or the value.
  bool IsLoaded(std::size_t column) const {
    return !value_column || column == value_column || std::ranges::count(key_columns, column) > 0;
  }

  Dialect dialect{};
  std::uint64_t line = 0;
  std::vector<std::string> written_names{};  // Trimmed. Some may be empty or repeated.
  std::vector<std::string> names{};          // Distinct and not empty, except in a dump.
  bool is_quoted = false;                    // Its first cell.
  std::string_view comment_marker{};         // If the row of names begins with one.
  std::vector<std::size_t> key_columns{};
  std::optional<std::size_t> value_column{};
};

// Whether `row` begins with a label that `header` does not name, as R's write.table writes it.
bool HasRowLabel(const TableRow& row, const TableHeader& header);

// Consumes the row of names and what precedes it.
Result<TableHeader> ReadTableHeader(TextInput& input, const InputOptions& options);

}  // namespace firn::transfer
