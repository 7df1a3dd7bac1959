// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/table_row.h"

#include <algorithm>

#include "base/text/ascii.h"
#include "cli/transfer/record.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {
namespace {

constexpr std::size_t kCellsMax = 100'000;
constexpr const char* kQuoteAdvice = ": double the quotes within a cell, or add --no-quotes";

}  // namespace

Result<bool> TableRow::Parse(std::string_view text, bool reaches_end, const Dialect& dialect) {
  cells_.clear();
  unescaped_used_ = at_ = 0;
  lines_ = 1;
  while (cells_.size() < kCellsMax) {
    if (dialect.trims || (dialect.skips_spaces && !cells_.empty())) {
      SkipSpaces(text);
    }
    if (!dialect.has_quotes || at_ == text.size() || text[at_] != '"') {
      TakePlain(text, dialect);
    } else if (!TakeQuoted(text)) {
      return reaches_end ? BadInput(std::string("a quote is never closed") + kQuoteAdvice)
                         : Result<bool>(false);
    } else if (dialect.separator != ' ') {
      SkipSpaces(text);
    }
    if (at_ == text.size()) {
      return reaches_end;
    }
    const char next = text[at_++];
    if (next == '\r' || next == '\n') {
      return next == '\n' || SkipLineFeed(text) || reaches_end;
    }
    if (next != dialect.separator) {
      return BadInput("text follows the closing quote of " + Quoted(cells_.back().text) +
                      kQuoteAdvice);
    }
  }
  return BadInput("the row has more than " + Counted(kCellsMax, "cell"));
}

std::size_t TableRow::CountFilled() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      cells_, [](const Cell& cell) { return !text::Trim(cell.text).empty(); }));
}

bool TableRow::SkipLineFeed(std::string_view text) {
  if (at_ == text.size()) {
    return false;
  }
  at_ += text[at_] == '\n' ? 1 : 0;
  return true;
}

void TableRow::SkipSpaces(std::string_view text) {
  at_ = std::min(text.find_first_not_of(' ', at_), text.size());
}

void TableRow::TakePlain(std::string_view text, const Dialect& dialect) {
  const char separator = dialect.separator;
  std::size_t end = at_;
  while (end < text.size() && text[end] != separator && text[end] != '\n' && text[end] != '\r') {
    ++end;
  }
  const std::string_view cell = text.substr(at_, end - at_);
  cells_.push_back({.text = dialect.trims ? text::Trim(cell) : cell});
  at_ = end;
}

bool TableRow::TakeQuoted(std::string_view text) {
  const std::size_t start = at_ + 1;
  std::size_t end = text.find('"', start);
  bool has_escapes = false;
  while (end != std::string_view::npos && end + 1 < text.size() && text[end + 1] == '"') {
    has_escapes = true;
    end = text.find('"', end + 2);
  }
  if (end == std::string_view::npos) {
    return false;
  }
  std::string_view cell = text.substr(start, end - start);
  lines_ += CountLineEnds(cell);
  if (has_escapes) {
    unescaped_.resize(std::max(unescaped_.size(), unescaped_used_ + 1));
    std::string& unescaped = unescaped_[unescaped_used_++];
    unescaped.clear();
    for (std::size_t i = 0; i < cell.size(); i += cell[i] == '"' ? 2 : 1) {
      unescaped += cell[i];
    }
    cell = unescaped;
  }
  cells_.push_back({.text = cell, .is_quoted = true});
  at_ = end + 1;
  return true;
}

}  // namespace firn::transfer
