// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/seam_check.h"

#include <algorithm>
#include <cstddef>

#include "base/saved_text.h"
#include "base/text/ascii.h"

namespace firn::transfer {
namespace {

// In any case or quotes. Numbers such as pandas' column names prove nothing.
bool IsName(const Cell& cell, std::string_view name) {
  const std::string_view word = text::Trim(cell.text);
  return !word.empty() && word.size() == name.size() && (word[0] < '0' || word[0] > '9') &&
         text::EqualsIgnoringCase(name, word);
}

}  // namespace

void SeamCheck::AddIgnoredLine(std::string_view line) {
  if (!text::Trim(line).empty()) {
    ignored_lines_.emplace_back(text::TrimRight(line, "\r\n"));
  }
}

Result<void> SeamCheck::Check(const TableRow& row, std::string_view text, bool follows_mark) const {
  // A dump may have any key and value. Firn's dumps all have one header, which the reader rejects.
  if (options_.is_dump()) {
    return {};
  }
  // In any other table, two rows on one line have too many cells.
  const auto has_mark = [](const Cell& cell) {
    return !cell.is_quoted && cell.text.contains(kByteOrderMark);
  };
  if ((header_.names.size() == 1 || options_.pads_rows) &&
      std::ranges::any_of(row.cells(), has_mark)) {
    return BadInput(kInnerMark);
  }
  const std::string seam = "this may be the header of another file: pass the files one by one";
  const auto is_repeated = [text](const std::string& line) {
    return text::TrimRight(text, "\r\n") == line;
  };
  const bool has_header = options_.columns.empty() || options_.skipped_lines > 0;
  if ((follows_mark && has_header) || std::ranges::any_of(ignored_lines_, is_repeated)) {
    return BadInput(seam);
  }
  if (ResemblesHeader(row)) {
    return BadInput(seam +
                    "; if it is a row, give the columns other names with --skip and --columns");
  }
  // The next file may share only the name of the key. With --columns, the file gives no names.
  const auto is_own_name = [&](std::size_t column) {
    return IsName(row.cells()[column], header_.written_names[column]);
  };
  if (options_.columns.empty() && std::ranges::any_of(header_.key_columns, is_own_name)) {
    return BadInput("the key is the name of its column, so " + seam +
                    "; if it is a row, replace the header with --skip and --columns");
  }
  return {};
}

// Whether the filled cells are names of columns, in any order. One word is too little to tell, so
// two of those names must differ. One column may have been renamed, unless the names are letters,
// as in the row "7,A,B".
bool SeamCheck::ResemblesHeader(const TableRow& row) const {
  std::size_t others = 0;
  std::string_view first_name;
  bool has_two_names = false;
  for (const Cell& cell : row.cells()) {
    const std::string_view word = text::Trim(cell.text);
    if (word.empty()) {
      continue;
    }
    const auto is_word = [&cell](const std::string& name) { return IsName(cell, name); };
    if (std::ranges::any_of(header_.written_names, is_word)) {
      first_name = first_name.empty() ? word : first_name;
      has_two_names = has_two_names || word != first_name;
    } else if (++others > 1) {
      return false;
    }
  }
  return has_two_names && (others == 0 || first_name.size() > 1);
}

}  // namespace firn::transfer
