// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/table_frame.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include "base/text/ascii.h"

namespace firn::transfer {
namespace {

// The number in a footer such as "(2 rows)".
std::optional<std::uint64_t> StatedRows(std::string_view line) {
  if (!line.starts_with('(')) {
    return std::nullopt;
  }
  std::uint64_t stated = 0;
  const auto [end, error] = std::from_chars(line.data() + 1, line.data() + line.size(), stated);
  const std::string_view rest(end, line.data() + line.size());
  const bool is_footer =
      error == std::errc() && (rest == " row)" || rest == " rows)" || rest == " row affected)" ||
                               rest == " rows affected)");
  return is_footer ? std::optional(stated) : std::nullopt;
}

}  // namespace

std::vector<std::size_t> OffsetsOfRule(std::string_view start) {
  start.remove_prefix(std::min(start.find('\n'), start.size() - 1) + 1);
  const std::string_view rule = text::TrimRight(start.substr(0, start.find('\n')), " \r");
  std::vector<std::size_t> offsets;
  if (rule.find_first_not_of("- ") == rule.npos && rule.find("--") != rule.npos) {
    for (std::size_t at = rule.find(" -"); at != rule.npos; at = rule.find(" -", at + 1)) {
      offsets.push_back(at + 1);
    }
  }
  return rule.starts_with('-') ? offsets : std::vector<std::size_t>();
}

Result<bool> TableFrame::Observe(std::string_view row) {
  if (options_.has_quotes == true) {  // Shells that draw a frame do not quote.
    return false;
  }
  const std::string_view line = text::TrimRight(row, "\r\n");
  if (has_footer_) {
    return BadInput("the row " + Quoted(line) +
                    " follows the footer of a table: export each table to a file of its own");
  }
  if (rule_.starts_with('+') && line == rule_) {  // The border of a box.
    return true;
  }
  if (rows_ == 0 && !is_padded() && options_.header_rows < 2 && IsRule(line)) {
    return TakeRule(line);
  }
  if (const std::optional<std::uint64_t> stated_rows = StatedRows(line)) {
    return TakeFooter(line, *stated_rows);
  }
  // psql puts a plus sign in the margin of a cell that continues on the next line.
  if (is_padded() && header_.dialect.offsets.empty() &&
      (line.contains("+|") || (line.ends_with('+') && line.size() >= rule_.size()))) {
    return BadInput("a cell is wrapped onto the next line: export the table as CSV or JSON");
  }
  ++rows_;
  return false;
}

// Markdown aligns its columns with colons.
bool TableFrame::IsRule(std::string_view line) const {
  return line.contains('-') &&
         line.find_first_not_of(std::string("-+: ") + header_.dialect.separator) == line.npos;
}

Result<bool> TableFrame::TakeRule(std::string_view line) {
  const bool is_drawn =
      line.contains("--") && (header_.dialect.separator == '|' ||
                              !header_.dialect.offsets.empty() || header_.names.size() == 1);
  if (!is_drawn || !options_.reads_padded_table()) {
    return BadInput(Quoted(line) + " may be a rule below the header: " +
                    (is_drawn ? std::string(kPaddedTableAdvice) + "; to skip only this line, "
                              : "to skip it, ") +
                    "add --header-rows 2; if it is data, add --quotes");
  }
  rule_ = line;
  return true;
}

Result<bool> TableFrame::TakeFooter(std::string_view line, std::uint64_t stated_rows) {
  if (!options_.has_quotes.has_value()) {
    return BadInput(Quoted(line) +
                    " may be the footer of an SQL shell: add --no-quotes if it is, or --quotes if "
                    "it is data");
  }
  if (stated_rows != rows_) {
    return BadInput("the footer says " + Quoted(line) + ", but the table has " +
                    Counted(rows_, "row") +
                    ": if cells have line breaks, export it as CSV or JSON");
  }
  has_footer_ = true;
  return true;
}

}  // namespace firn::transfer
