// SPDX-License-Identifier: Apache-2.0
//
// A spreadsheet runs a cell such as =1+1, and turns 007, 1e5 or MARCH1 into a number or a date,
// even within quotes. A leading apostrophe keeps the cell text.
#pragma once

#include <string_view>

namespace firn::transfer {

// Also true for a cell that looks guarded already, so that guarding is reversible. False for short
// whole numbers, which a spreadsheet shows and saves unchanged.
bool NeedsGuard(std::string_view text);

// For a JSON number, which is meant to be one: true only if a spreadsheet may lose its digits.
bool NumberNeedsGuard(std::string_view number);

// Removes the apostrophe only where a dump would have added it, so 'tis stays.
inline std::string_view WithoutGuard(std::string_view cell) {
  return cell.starts_with('\'') && NeedsGuard(cell.substr(1)) ? cell.substr(1) : cell;
}

}  // namespace firn::transfer
