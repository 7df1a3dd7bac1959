// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/dialect_check.h"

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/text/ascii.h"

namespace firn::transfer {
namespace {

constexpr const char* kEscapeChoice =
    "add --unescape if backslashes begin escapes, as PostgreSQL, MySQL and ClickHouse write them, "
    "or --keep-backslashes if they are text";
constexpr const char* kQuoteChoice =
    "add --no-quotes if quotes are ordinary characters, or --quotes if they enclose cells";

// Writers differ in the characters that make them quote a cell.
constexpr unsigned kLetterKind = 1;
constexpr std::array<std::uint8_t, 256> kCharacterKinds = [] {
  std::array<std::uint8_t, 256> kinds{};
  for (std::size_t c = 0; c < kinds.size(); ++c) {
    const std::size_t special = std::string_view(" ,;#").find(static_cast<char>(c));
    const char lower = text::LowerCaseOf(static_cast<char>(c));
    kinds[c] = static_cast<std::uint8_t>(lower >= 'a' && lower <= 'z'        ? kLetterKind
                                         : c >= '0' && c <= '9'              ? 0
                                         : c >= 0x80                         ? 2
                                         : special == std::string_view::npos ? 4
                                                                             : 8U << special);
  }
  return kinds;
}();

unsigned KindsOf(std::string_view cell) {
  unsigned kinds = 0;
  for (const char c : cell) {
    kinds |= kCharacterKinds[static_cast<unsigned char>(c)];
  }
  return kinds;
}

// Even a writer that quotes all text leaves these bare.
bool IsWordForNull(std::string_view cell) {
  constexpr std::string_view kWords[] = {"NULL", "null", "NA", "NaN", "None", "\\N"};
  return std::ranges::find(kWords, cell) != std::end(kWords);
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

DialectCheck::DialectCheck(const TextInput& input, const TableHeader& header,
                           const InputOptions& options)
    : input_(input),
      header_(header),
      options_(options),
      doubts_escapes_(!options.is_dump() && !options.escapes),
      doubts_quotes_(!options.is_dump() && !options.has_quotes.has_value()),
      is_often_unquoted_(header.dialect.separator == '\t' || header.dialect.separator == '|'),
      has_real_quotes_(header.is_quoted && options.columns.empty()),
      plain_kinds_(header.names.size()) {}

Result<void> DialectCheck::Observe(const TableRow& row) {
  const std::string_view text = input_.text().substr(0, row.bytes());
  const bool has_backslash = doubts_escapes_ && text.find('\\') != std::string_view::npos;
  const bool watches_quotes = doubts_quotes_ && (!has_real_quotes_ || row.lines() > 1);
  follows_backslash_ = has_backslash && text.ends_with("\\\n");
  if (!has_backslash &&
      !(watches_quotes && (is_often_unquoted_ || text.find('"') != std::string_view::npos))) {
    return {};
  }
  for (std::size_t column = 0; column < row.cells().size(); ++column) {
    const Cell& cell = row.cells()[column];
    if (cell.is_quoted) {
      FIRN_TRY(watches_quotes ? ObserveQuoted(column, cell.text, row) : Result<void>());
      continue;
    }
    FIRN_TRY(has_backslash ? ObserveBackslashes(column, cell.text) : Result<void>());
    ObservePlain(column, cell.text);
  }
  return {};
}

Result<void> DialectCheck::ObserveBackslashes(std::size_t column, std::string_view cell) {
  if (cell == "\\N") {
    if (options_.null_text == cell || !header_.IsLoaded(column)) {
      return {};
    }
    return input_.Locate(BadInput(
        std::string("a cell is \\N, which databases write for null: ") +
        (header_.dialect.separator == '\t'
             ? "add --unescape for an export of PostgreSQL, MySQL or ClickHouse, --null '\\N' if "
               "it "
               "is the only escape"
             : "add --null '\\N' if it is the only escape, --unescape for an export of MySQL") +
        ", or --keep-backslashes if it is text"));
  }
  for (std::size_t at = cell.find('\\'); at < cell.size() - 1 && !cell.empty();
       at = cell.find('\\', at + 2)) {
    if (std::string_view("\\0bfnrtv'").find(cell[at + 1]) == std::string_view::npos) {
      has_plain_backslash_ = true;
    } else if (!escape_ && header_.dialect.separator == '\t' && header_.IsLoaded(column)) {
      escape_ = {input_.line(), Quoted(cell)};
    }
  }
  return {};
}

void DialectCheck::ObservePlain(std::size_t column, std::string_view cell) {
  if (is_often_unquoted_ && !IsWordForNull(cell)) {
    plain_kinds_[column] |= KindsOf(cell);
    has_plain_quote_ = has_plain_quote_ || cell.find('"') != std::string_view::npos;
  }
}

Result<void> DialectCheck::ObserveQuoted(std::size_t column, std::string_view cell,
                                         const TableRow& row) {
  const char separator = header_.dialect.separator;
  if (options_.escapes == Escapes::kAll && separator == '\t') {
    return input_.Locate(BadInput("the cell " + Quoted(cell) + " is in quotes: " + kQuoteChoice));
  }
  const bool has_lines = cell.find_first_of("\r\n") != std::string_view::npos;
  const bool has_quote = cell.find('"') != std::string_view::npos;
  const bool is_prose = !is_often_unquoted_ && cell.find(std::string{separator, ' '}) != cell.npos;
  if (has_lines && !has_quote && !is_prose &&
      SplitsIntoRows(input_.text().substr(0, row.bytes()))) {
    const Doubt doubt{input_.line(), Quoted(cell)};
    swallowed_rows_ = swallowed_rows_.value_or(doubt);
    if (!enclosed_row_ &&
        text::Trim(cell.substr(cell.find_first_of("\r\n"))).find_first_of("\r\n") != cell.npos) {
      enclosed_row_ = doubt;
    }
  } else if (has_lines || has_quote || cell.find(separator) != std::string_view::npos) {
    has_real_quotes_ = true;
  } else if (is_often_unquoted_ && !cell.empty() && header_.IsLoaded(column) &&
             text::Trim(cell).size() == cell.size()) {
    const auto [found, is_new] = quoted_.try_emplace({column, KindsOf(cell)});
    if (is_new) {
      found->second = {input_.line(), Quoted(cell)};
    }
  }
  return {};
}

// Whether most lines of `text` have as many separators as a row.
bool DialectCheck::SplitsIntoRows(std::string_view text) const {
  std::size_t lines = 0;
  std::size_t rows = 0;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    const auto separators = std::ranges::count(line, header_.dialect.separator);
    lines += line.empty() ? 0 : 1;
    rows += separators > 0 && std::cmp_equal(separators + 1, header_.names.size()) ? 1 : 0;
    text.remove_prefix(std::min(line.size() + 1, text.size()));
  }
  return rows >= 2 && 3 * rows > 2 * lines;
}

Result<void> DialectCheck::ObserveMalformed(std::string_view text) const {
  const std::string advice =
      AdviceOnEscapes(follows_backslash_ ? "\\\n" : text, header_.dialect.separator, options_);
  if (advice.empty() || has_plain_backslash_) {
    return {};
  }
  return input_.Locate(BadInput("the row is malformed, and " + advice));
}

// Quotes are needless if the column has such text without them, too.
const DialectCheck::Doubt* DialectCheck::FirstNeedlessQuotes() const {
  const Doubt* first = nullptr;
  for (const auto& [place, doubt] : quoted_) {
    const auto [column, kinds] = place;
    const bool is_needless =
        has_plain_quote_ || ((kinds | kLetterKind) & ~plain_kinds_[column]) == 0;
    if (is_needless && (first == nullptr || doubt.line < first->line)) {
      first = &doubt;
    }
  }
  return first;
}

Result<void> DialectCheck::Finish() const {
  const auto describe = [this](const Doubt& doubt) {
    return input_.Where(doubt.line) + "the quoted cell " + doubt.cell +
           " spans lines that look like rows";
  };
  if (swallowed_rows_ && !has_real_quotes_) {
    return BadInput(describe(*swallowed_rows_) + ": " + kQuoteChoice);
  }
  if (enclosed_row_) {
    options_.note(describe(*enclosed_row_) + ", but counts as one cell");
  }
  if (has_real_quotes_) {
    return {};
  }
  if (escape_ && !has_plain_backslash_) {
    return BadInput(input_.Where(escape_->line) + "the cell " + escape_->cell +
                    " may have an escape: " + kEscapeChoice);
  }
  if (const Doubt* needless = FirstNeedlessQuotes()) {
    return BadInput(input_.Where(needless->line) + "the cell " + needless->cell +
                    " is in quotes, but others like it are not: " + kQuoteChoice);
  }
  return {};
}

}  // namespace firn::transfer
