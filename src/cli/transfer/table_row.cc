// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/table_row.h"

#include <algorithm>
#include <optional>

#include "base/text/ascii.h"
#include "cli/transfer/record.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {
namespace {

constexpr const char* kQuoteAdvice = ": double the quotes within a cell, or add --no-quotes";

// The character that a backslash and `c` stand for.
std::optional<char> EscapedBy(char c) {
  switch (c) {
    case '0': return '\0';
    case 'b': return '\b';
    case 'f': return '\f';
    case 'n': return '\n';
    case 'r': return '\r';
    case 't': return '\t';
    case 'v': return '\v';
    case 'Z': return '\x1a';
    default: break;
  }
  const char lower = text::LowerCaseOf(c);
  const bool is_word = (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') || (c & 0x80) != 0;
  return is_word ? std::nullopt : std::optional(c);
}

// Whether two characters at the start of `text` stand for one.
bool StartsWithEscape(std::string_view text, Escapes escapes, bool is_quoted) {
  return (is_quoted && text.starts_with("\"\"")) ||
         (escapes == Escapes::kQuotes && text.starts_with("\\\"")) ||
         (escapes == Escapes::kAll && text.starts_with('\\'));
}

}  // namespace

Result<bool> TableRow::Parse(std::string_view text, bool reaches_end, const Dialect& dialect) {
  cells_.clear();
  fault_.clear();
  unescaped_used_ = at_ = 0;
  lines_ = 1;
  is_comment_ = !dialect.comment.empty() && text.starts_with(dialect.comment);
  if (is_comment_) {
    return TakeComment(text, reaches_end);
  }
  Result<bool> is_whole = dialect.offsets.empty() ? TakeCells(text, reaches_end, dialect)
                                                  : TakeAligned(text, reaches_end, dialect);
  if (!is_whole) {
    at_ = lines_ = 0;
  } else if (*is_whole && !fault_.empty()) {
    return BadInput(fault_);
  }
  return is_whole;
}

Result<bool> TableRow::TakeCells(std::string_view text, bool reaches_end, const Dialect& dialect) {
  while (cells_.size() < kCellsMax) {
    if (dialect.trims || (dialect.skips_spaces && !cells_.empty())) {
      SkipSpaces(text);
    }
    if (!dialect.has_quotes || at_ == text.size() || text[at_] != '"') {
      TakePlain(text, dialect);
    } else if (!TakeQuoted(text, dialect.escapes)) {
      return reaches_end ? BadInput(std::string("a quote is never closed") + kQuoteAdvice)
                         : Result<bool>(false);
    } else if (dialect.separator != ' ') {
      SkipSpaces(text);
    }
    if (at_ < text.size() && text[at_] != dialect.separator && text[at_] != '\r' &&
        text[at_] != '\n') {
      fault_ = "text follows the closing quote of " + Quoted(cells_.back().text) + kQuoteAdvice;
      at_ = std::min(text.find_first_of("\r\n", at_), text.size());
    }
    if (at_ == text.size()) {
      return reaches_end;
    }
    if (const char next = text[at_++]; next != dialect.separator) {
      return next == '\n' || SkipLineFeed(text) || reaches_end;
    }
  }
  return BadInput("the row has more than " + Counted(kCellsMax, "cell"));
}

bool TableRow::TakeComment(std::string_view text, bool reaches_end) {
  cells_.push_back({.text = ""});
  at_ = std::min(text.find_first_of("\r\n"), text.size());
  return (at_ < text.size() && (text[at_++] == '\n' || SkipLineFeed(text))) || reaches_end;
}

// A line without a space before each offset is one cell.
bool TableRow::TakeAligned(std::string_view text, bool reaches_end, const Dialect& dialect) {
  const std::string_view line = text.substr(0, text.find('\n'));
  at_ = std::min(line.size() + 1, text.size());
  std::size_t characters = 0;
  std::size_t start = 0;
  for (std::size_t i = 0; i < line.size() && cells_.size() < dialect.offsets.size(); ++i) {
    characters += (line[i] & 0xC0) == 0x80 ? 0 : 1;
    if (characters == dialect.offsets[cells_.size()] && line[i] == ' ') {
      cells_.push_back({.text = text::Trim(line.substr(start, i - start))});
      start = i;
    }
  }
  if (cells_.size() < dialect.offsets.size()) {
    cells_.clear();
    start = 0;
  }
  cells_.push_back({.text = text::Trim(line.substr(start))});
  return line.size() < text.size() || reaches_end;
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
  if (dialect.escapes == Escapes::kAll) {
    TakeEscaped(text, dialect);
    return;
  }
  const char separator = dialect.separator;
  std::size_t end = at_;
  while (end < text.size() && text[end] != separator && text[end] != '\n' && text[end] != '\r') {
    ++end;
  }
  const std::string_view cell = text.substr(at_, end - at_);
  cells_.push_back({.text = dialect.trims ? text::Trim(cell) : cell});
  at_ = end;
}

// MySQL does not escape a CR, so it ends the row only before an LF.
void TableRow::TakeEscaped(std::string_view text, const Dialect& dialect) {
  std::size_t end = at_;
  while (end < text.size() && text[end] != dialect.separator && text[end] != '\n' &&
         !text.substr(end).starts_with("\r\n")) {
    end = std::min(end + (text[end] == '\\' ? 2 : 1), text.size());
  }
  std::string_view cell = text.substr(at_, end - at_);
  lines_ += static_cast<std::uint64_t>(std::ranges::count(cell, '\n'));
  cell = dialect.trims ? text::Trim(cell) : cell;
  const bool is_null = cell == "\\N";
  const bool is_literal = is_null || !cell.contains('\\');
  cells_.push_back(
      {.text = is_literal ? cell : Unescaped(cell, Escapes::kAll, false), .is_null = is_null});
  at_ = end;
}

bool TableRow::TakeQuoted(std::string_view text, Escapes escapes) {
  const auto find_special = [&](std::size_t from) {
    return escapes == Escapes::kNone ? text.find('"', from) : text.find_first_of("\"\\", from);
  };
  const std::size_t start = at_ + 1;
  std::size_t end = find_special(start);
  bool has_escapes = false;
  while (end != std::string_view::npos) {
    const bool is_escape = StartsWithEscape(text.substr(end), escapes, true);
    if (!is_escape && text[end] == '"') {
      break;
    }
    has_escapes = has_escapes || is_escape;
    end = find_special(end + (is_escape ? 2 : 1));
  }
  if (end == std::string_view::npos) {
    return false;
  }
  const std::string_view cell = text.substr(start, end - start);
  lines_ += CountLineEnds(cell);
  cells_.push_back(
      {.text = has_escapes ? Unescaped(cell, escapes, true) : cell, .is_quoted = true});
  at_ = end + 1;
  return true;
}

std::string_view TableRow::Unescaped(std::string_view cell, Escapes escapes, bool is_quoted) {
  unescaped_.resize(std::max(unescaped_.size(), unescaped_used_ + 1));
  std::string& unescaped = unescaped_[unescaped_used_++];
  unescaped.clear();
  for (std::size_t i = 0; i < cell.size(); ++i) {
    if ((cell[i] != '"' && cell[i] != '\\') ||
        !StartsWithEscape(cell.substr(i), escapes, is_quoted)) {
      unescaped += cell[i];
    } else if (const auto meant = ++i < cell.size() ? EscapedBy(cell[i]) : std::nullopt) {
      unescaped += *meant;
    } else if (fault_.empty()) {
      fault_ = "the cell " + Quoted(cell) +
               " has a backslash that begins no escape: check whether the file needs --unescape";
    }
  }
  return unescaped;
}

}  // namespace firn::transfer
