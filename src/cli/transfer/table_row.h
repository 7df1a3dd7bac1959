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

inline constexpr std::size_t kCellsMax = 100'000;

// What a backslash escapes.
enum class Escapes : std::uint8_t {
  kNone,
  kQuotes,  // Only a quote within quotes, as in R.
  kAll,     // As in PostgreSQL, MySQL and ClickHouse.
};

struct Dialect {
  char separator = ',';
  bool has_quotes = true;
  Escapes escapes = Escapes::kNone;
  bool skips_spaces = false;  // Those after a separator.
  bool trims = false;         // The spaces around cells without quotes.
  // If not empty, no separator counts: the cells after the first begin at these characters.
  std::vector<std::size_t> offsets{};
  std::string comment{};  // If not empty, a line that begins with it is one empty cell.
};

struct Cell {
  std::string_view text;
  bool is_quoted = false;
  bool is_null = false;  // It is \N, with Escapes::kAll.
};

class TableRow {
 public:
  // Parses the row at the start of `text`. Returns false if it may continue in text that follows.
  // The cells are valid until the text changes, or the next call. After an error, bytes() and
  // lines() describe the malformed row, or are 0 if its end is unknown.
  Result<bool> Parse(std::string_view text, bool reaches_end, const Dialect& dialect);

  // Appends empty cells. Requires that the row has at most `count`.
  void PadTo(std::size_t count) { cells_.resize(count, {.text = ""}); }

  const std::vector<Cell>& cells() const { return cells_; }
  std::size_t bytes() const { return at_; }  // With the line end.
  std::uint64_t lines() const { return lines_; }
  bool is_comment() const { return is_comment_; }
  // The number of cells with more than white space.
  std::size_t CountFilled() const;

 private:
  // These return false if the text ends too early to tell.
  Result<bool> TakeCells(std::string_view text, bool reaches_end, const Dialect& dialect);
  bool TakeComment(std::string_view text, bool reaches_end);
  bool TakeAligned(std::string_view text, bool reaches_end, const Dialect& dialect);
  bool SkipLineFeed(std::string_view text);  // Call after a CR.
  bool TakeQuoted(std::string_view text, Escapes escapes);

  void SkipSpaces(std::string_view text);
  void TakePlain(std::string_view text, const Dialect& dialect);
  void TakeEscaped(std::string_view text, const Dialect& dialect);
  std::string_view Unescaped(std::string_view cell, Escapes escapes, bool is_quoted);

  std::vector<Cell> cells_;
  std::deque<std::string> unescaped_;
  std::size_t unescaped_used_ = 0;
  std::size_t at_ = 0;
  std::uint64_t lines_ = 0;
  bool is_comment_ = false;
  std::string fault_;  // The first one that leaves the end of the row known.
};

}  // namespace firn::transfer
