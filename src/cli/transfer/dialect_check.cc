// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/dialect_check.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/text/ascii.h"
#include "cli/transfer/spreadsheet_guard.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {
namespace {

constexpr const char* kEscapeChoice =
    "add --unescape if backslashes begin escapes, as PostgreSQL, MySQL and ClickHouse write them, "
    "or --keep-backslashes if they are text";
constexpr const char* kQuoteChoice =
    "add --no-quotes if quotes are ordinary characters, or --quotes if they enclose cells";

// A backslash at the end may escape the separator or the line end.
bool HasOnlyEscapes(std::string_view cell) {
  for (std::size_t at = cell.find('\\'); at < cell.size() - 1; at = cell.find('\\', at + 2)) {
    if (std::string_view("\\0bfnrtv'").find(cell[at + 1]) == std::string_view::npos) {
      return false;
    }
  }
  return true;
}

// Whether most lines of `text` have as many separators as a row.
bool SplitsIntoRows(std::string_view text, const TableHeader& header) {
  std::size_t lines = 0;
  std::size_t rows = 0;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    const auto separators = std::ranges::count(line, header.dialect.separator);
    lines += line.empty() ? 0 : 1;
    rows += separators > 0 && std::cmp_equal(separators + 1, header.names.size()) ? 1 : 0;
    text.remove_prefix(std::min(line.size() + 1, text.size()));
  }
  return rows >= 2 && 3 * rows > 2 * lines;
}

}  // namespace

std::string AdviceOnEscapes(std::string_view text, char separator, const InputOptions& options) {
  const auto has_escaped = [text](char c) { return text.find(std::string{'\\', c}) != text.npos; };
  if (options.escapes || options.is_dump()) {
    return "";
  }
  if (has_escaped('"') && options.has_quotes != false) {
    return "a backslash precedes a quote: add --unescape if backslashes begin escapes, as MySQL "
           "writes them, --unescape-quotes if they escape only quotes, as R writes them, or "
           "--keep-backslashes if they are text";
  }
  return has_escaped(separator) || has_escaped('\n')
             ? std::string("a backslash ends a cell: ") + kEscapeChoice
             : "";
}

DialectCheck::DialectCheck(const TableHeader& header, const InputOptions& options)
    : header_(header),
      options_(options),
      is_often_unquoted_((header.dialect.separator == '\t' || header.dialect.separator == '|') &&
                         !(header.is_quoted && options.columns.empty())),
      doubts_escapes_(!options.is_dump() && !options.escapes),
      doubts_quotes_(!options.is_dump() && !options.has_quotes.has_value()),
      doubts_guards_(!options.is_dump() && !options.has_guards.has_value()) {}

Result<void> DialectCheck::CheckHeader() const {
  for (const std::string& name : header_.names) {
    FIRN_TRY(header_.value_column ? Result<void>() : CheckGuard(name));
  }
  return {};
}

Result<void> DialectCheck::Check(const TableRow& row, std::string_view text) const {
  FIRN_TRY(CheckLines(row, text));
  const auto has = [text](char c) { return text.contains(c); };
  if (!(doubts_escapes_ && has('\\')) && !(doubts_guards_ && has('\'')) &&
      !(doubts_quotes_ && is_often_unquoted_ && has('"'))) {
    return {};
  }
  for (std::size_t column = 0; column < row.cells().size(); ++column) {
    if (const Cell& cell = row.cells()[column]; header_.IsLoaded(column)) {
      FIRN_TRY(cell.is_quoted ? CheckQuotes(cell.text) : CheckBackslashes(cell.text));
      FIRN_TRY(CheckGuard(cell.text));
    }
  }
  return {};
}

Result<void> DialectCheck::CheckGuard(std::string_view cell) const {
  if (!doubts_guards_ || WithoutGuard(cell).size() == cell.size()) {
    return {};
  }
  return BadInput("the cell " + Quoted(cell) +
                  " begins with an apostrophe: add --apostrophes remove if 'firn dump' put it "
                  "there for spreadsheets, or --apostrophes keep if it is text");
}

Result<void> DialectCheck::CheckBackslashes(std::string_view cell) const {
  if (!doubts_escapes_ || cell.find('\\') == cell.npos || options_.null_text == cell) {
    return {};
  }
  const bool has_tabs = header_.dialect.separator == '\t';
  if (cell == "\\N") {
    return BadInput(
        std::string("a cell is \\N, which databases write for null: ") +
        (has_tabs
             ? "add --unescape for an export of PostgreSQL, MySQL or ClickHouse, --null '\\N' "
               "if it is the only escape"
             : "add --null '\\N' if it is the only escape, --unescape for an export of MySQL") +
        ", or --keep-backslashes if it is text");
  }
  if (((has_tabs && is_often_unquoted_) || cell.ends_with('\\')) && HasOnlyEscapes(cell)) {
    return BadInput("the cell " + Quoted(cell) + " may have an escape: " + kEscapeChoice);
  }
  return {};
}

Result<void> DialectCheck::CheckQuotes(std::string_view cell) const {
  if (!doubts_quotes_ || !is_often_unquoted_) {
    return {};
  }
  const bool needs_quotes =
      cell.empty() || text::Trim(cell).size() != cell.size() ||
      cell.find_first_of(std::string("\"\r\n") + header_.dialect.separator) != cell.npos;
  if (needs_quotes && options_.escapes != Escapes::kAll) {
    return {};
  }
  return BadInput("the cell " + Quoted(cell) +
                  " is in quotes that it does not need: " + kQuoteChoice);
}

// Two stray quotes swallow the rows between them, even in a column that is not loaded.
Result<void> DialectCheck::CheckLines(const TableRow& row, std::string_view text) const {
  if (!doubts_quotes_ || row.lines() == 1 || !SplitsIntoRows(text, header_)) {
    return {};
  }
  for (const Cell& cell : row.cells()) {
    const bool is_prose = !is_often_unquoted_ && !header_.dialect.skips_spaces &&
                          cell.text.contains(std::string{header_.dialect.separator, ' '});
    if (cell.is_quoted && !is_prose && CountLineEnds(cell.text) > 0 && !cell.text.contains('"')) {
      return BadInput("the quoted cell " + Quoted(cell.text) +
                      " spans lines that look like rows: " + kQuoteChoice);
    }
  }
  return {};
}

}  // namespace firn::transfer
