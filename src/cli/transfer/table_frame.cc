// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/table_frame.h"

#include <algorithm>
#include <charconv>
#include <string>

#include "base/check.h"
#include "base/text/ascii.h"

namespace firn::transfer {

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

Result<bool> TableFrame::Observe(std::string_view row, bool is_ragged) {
  const std::string_view line = text::TrimRight(row, "\r\n");
  if (has_footer_) {
    return input_.Locate(
        BadInput("the row " + Quoted(line) +
                 " follows the footer of a table: export each table to a file of its own"));
  }
  if (rule_.starts_with('+') && line == rule_) {  // The border of a box.
    return true;
  }
  if (rows_ == 0 && rule_.empty()) {
    FIRN_TRY_ASSIGN(const bool is_rule, ObserveRule(line, is_ragged));
    if (is_rule) {
      return true;
    }
  }
  FIRN_TRY_ASSIGN(const bool is_footer, ObserveFooter(line, is_ragged));
  if (is_footer) {
    return true;
  }
  // psql puts a plus sign in the margin of a cell that continues on the next line.
  if (is_padded_ && header_.dialect.offsets.empty() &&
      (line.contains("+|") || (line.ends_with('+') && line.size() >= rule_.size()))) {
    return input_.Locate(
        BadInput("a cell is wrapped onto the next line: export the table as CSV or JSON"));
  }
  ++rows_;
  return false;
}

// Shells that draw a frame do not quote. --header-rows and --quotes say that the line is data.
Result<void> TableFrame::DoubtRow(std::string_view line, const char* part,
                                  const char* remedy) const {
  if (options_.has_quotes == true || options_.header_rows == 1) {
    return {};
  }
  return options_.warn(input_.Where(input_.line()) + Quoted(line) + " may be the " + part +
                       " of an SQL shell: if so, " + remedy +
                       "; if it is data, add --header-rows 1");
}

// A rule has a dash for each character of the names, and more if the cells are padded.
Result<bool> TableFrame::ObserveRule(std::string_view line, bool is_ragged) {
  if (line.find_first_not_of(std::string("-+ ") + header_.dialect.separator) != line.npos) {
    return false;
  }
  std::ptrdiff_t name_characters = 0;
  for (const std::string& name : header_.written_names) {
    name_characters += std::ranges::count_if(name, [](char c) { return (c & 0xC0) != 0x80; });
  }
  const std::ptrdiff_t dashes = std::ranges::count(line, '-');
  if (dashes < std::max<std::ptrdiff_t>(name_characters, 4)) {
    return false;
  }
  const Dialect& dialect = header_.dialect;
  const bool is_drawn = !dialect.offsets.empty() ||
                        (dialect.trims && (dialect.separator == '|' || header_.names.size() == 1));
  if (!is_ragged && (!is_drawn || options_.header_rows > 0)) {
    const char* remedy =
        dialect.separator == '|' && dashes > name_characters ? "add --trim" : "add --header-rows 2";
    FIRN_TRY(options_.header_rows > 1 ? Result<void>() : DoubtRow(line, "rule", remedy));
    return false;
  }
  is_padded_ = dashes > name_characters;
  if (is_padded_ && !header_.dialect.trims) {
    return input_.Locate(BadInput(kPaddedCells));
  }
  rule_ = line;
  return true;
}

Result<bool> TableFrame::ObserveFooter(std::string_view line, bool is_ragged) {
  if (!line.starts_with('(')) {
    return false;
  }
  std::uint64_t stated = 0;
  const auto [end, error] = std::from_chars(line.data() + 1, line.data() + line.size(), stated);
  const std::string_view rest(end, line.data() + line.size());
  if (error != std::errc() || (rest != " row)" && rest != " rows)" && rest != " row affected)" &&
                               rest != " rows affected)")) {
    return false;
  }
  if (stated != rows_ && (is_ragged || !rule_.empty())) {
    return input_.Locate(BadInput(
        "the footer says " + Quoted(line) + ", but the table has " + Counted(rows_, "row") +
        ": add --header-rows 2 if it has a rule; if cells have line breaks, export it "
        "as CSV or JSON"));
  }
  has_footer_ = is_ragged || !rule_.empty() || (options_.header_rows > 1 && stated == rows_);
  if (!has_footer_ && stated == rows_) {
    FIRN_TRY(DoubtRow(line, "footer", "remove it"));
  }
  return has_footer_;
}

}  // namespace firn::transfer
