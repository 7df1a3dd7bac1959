// SPDX-License-Identifier: Apache-2.0
//
// Splits one row of CSV (RFC 4180) or TSV into cells. Unlike libcsv, it tells which cells were
// quoted and keeps the spaces of the others, on which the checks for ambiguous files rely.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"

namespace firn::transfer {

struct Dialect {
  char separator = ',';
  bool has_quotes = true;
  bool skips_spaces = false;  // Those after a separator.
  bool trims = false;         // The spaces around cells without quotes.
};

struct Cell {
  std::string_view text;
  bool is_quoted = false;
};

class TableRow {
 public:
  // Parses the row at the start of `text`. Returns false if it may continue in text that follows.
  // The cells are valid until the text changes, or the next call.
  Result<bool> Parse(std::string_view text, bool reaches_end, const Dialect& dialect);

  const std::vector<Cell>& cells() const { return cells_; }
  std::size_t bytes() const { return at_; }  // With the line end.
  std::uint64_t lines() const { return lines_; }
  // The number of cells with more than white space.
  std::size_t CountFilled() const;

 private:
  // Call after a CR. Returns false if the text ends before it shows whether an LF follows.
  bool SkipLineFeed(std::string_view text);
  void SkipSpaces(std::string_view text);
  void TakePlain(std::string_view text, const Dialect& dialect);
  // Returns false if the text has no closing quote.
  bool TakeQuoted(std::string_view text);

  std::vector<Cell> cells_;
  std::deque<std::string> unescaped_;
  std::size_t unescaped_used_ = 0;
  std::size_t at_ = 0;
  std::uint64_t lines_ = 0;
};

}  // namespace firn::transfer
