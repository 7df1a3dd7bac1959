// SPDX-License-Identifier: Apache-2.0
//
// Fits text that is redrawn into its terminal. A line that wraps unnoticed, or a row too many,
// scrolls the screen at every redraw.
#pragma once

#include <cstddef>
#include <cstdio>
#include <limits>
#include <string>
#include <string_view>

namespace firn::cli {

struct TerminalSize {
  // A size that the stream does not report is unlimited.
  static TerminalSize Of(std::FILE* stream);

  // Breaks long lines, so that each line of the result takes one row.
  std::string Wrap(std::string_view lines) const;
  std::size_t RowsOf(std::string_view lines) const;
  // Wraps, and drops what does not fit above the cursor's row.
  std::string Fit(std::string_view lines) const;

  std::size_t columns = std::numeric_limits<std::size_t>::max();
  std::size_t rows = std::numeric_limits<std::size_t>::max();
};

}  // namespace firn::cli
