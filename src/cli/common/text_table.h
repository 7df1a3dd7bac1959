// SPDX-License-Identifier: Apache-2.0
//
// Formats tables for a terminal.
#pragma once

#include <string>
#include <vector>

namespace firn::cli {

using TextRow = std::vector<std::string>;

// Aligns rows in columns two spaces apart, with numbers right-aligned. The first row is the header,
// and all rows must have the same number of cells.
std::string TextTable(const std::vector<TextRow>& rows);

}  // namespace firn::cli
