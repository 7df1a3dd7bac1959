// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/seam_check.h"

#include <algorithm>
#include <cstdint>
#include <cstring>

#include "base/saved_text.h"
#include "base/text/ascii.h"

namespace firn::transfer {
namespace {

constexpr const char* kSeamAdvice = ": pass the files one by one instead of joining them";
constexpr const char* kOtherEncoding = "a file in another encoding seems to begin here";
constexpr const char* kInnerMark =
    "the row has a byte order mark, as where a file without a last line end meets the next";

bool HasOnlyAscii(std::string_view text) {
  std::uint64_t bits = 0;
  for (std::uint64_t word = 0; text.size() >= sizeof word; text.remove_prefix(sizeof word)) {
    std::memcpy(&word, text.data(), sizeof word);
    bits |= word;
  }
  for (const char byte : text) {
    bits |= static_cast<unsigned char>(byte);
  }
  return (bits & 0x8080'8080'8080'8080U) == 0;
}

}  // namespace

SeamCheck::SeamCheck(const TextInput& input, const TableHeader& header, const InputOptions& options)
    : input_(input),
      header_(header),
      options_(options),
      is_surely_utf8_(
          input.is_marked() ||
          (options.columns.empty() && !std::ranges::all_of(header.written_names, HasOnlyAscii))) {}

void SeamCheck::AddIgnoredLine(std::string_view line) {
  if (!text::Trim(line).empty()) {
    ignored_lines_.emplace_back(text::TrimRight(line, "\r\n"));
  }
}

Result<void> SeamCheck::Observe(const TableRow& row, bool follows_mark) {
  const std::string_view text = input_.text().substr(0, row.bytes());
  is_surely_utf8_ = is_surely_utf8_ || !HasOnlyAscii(text);
  if (has_warned_) {
    return {};
  }
  if (StartsOtherEncoding(text)) {
    has_warned_ = true;
    return options_.warn(input_.Where(input_.line()) + kOtherEncoding +
                         ", but the row counts as data" + kSeamAdvice);
  }
  if (const char* doubt = has_noted_ ? nullptr : DoubtAbout(row, text, follows_mark)) {
    has_noted_ = true;
    options_.note(input_.Where(input_.line()) + doubt +
                  ", but the row counts as data: if files were joined here, pass them one by one");
  }
  return {};
}

const char* SeamCheck::DoubtAbout(const TableRow& row, std::string_view text,
                                  bool follows_mark) const {
  // A dump may have any key and value, and the reader rejects the header of a later one.
  if (options_.is_dump()) {
    return nullptr;
  }
  // In any other table, two rows on one line have too many cells.
  if ((header_.names.size() == 1 || options_.pads_rows) && text.find(kByteOrderMark) != text.npos) {
    return kInnerMark;
  }
  const auto is_repeated = [text](const std::string& line) {
    return text::TrimRight(text, "\r\n") == line;
  };
  const bool has_header = options_.columns.empty() || options_.skipped_lines > 0;
  const bool may_be_header = (follows_mark && has_header) || HasOnlyNames(row) ||
                             std::ranges::any_of(ignored_lines_, is_repeated);
  return may_be_header ? "this may be the header of another file" : nullptr;
}

// Without a mark, UTF-16 shows in the zeros between its letters.
bool SeamCheck::StartsOtherEncoding(std::string_view text) const {
  const auto has_zeros_at = [text](std::size_t at) {
    return text[at] == '\0' && text[at + 2] == '\0' && text[1 - at] != '\0';
  };
  return (text.size() >= 4 && (has_zeros_at(0) || has_zeros_at(1))) ||
         std::ranges::any_of(input_.foreign_marks(),
                             [text](const std::string& mark) { return text.starts_with(mark); });
}

// Whether the row has the names in any order, case or quotes. One word is too little to tell.
bool SeamCheck::HasOnlyNames(const TableRow& row) const {
  const std::vector<std::string>& names = header_.written_names;
  const auto is_name = [&names](const Cell& cell) {
    return std::ranges::any_of(names, [cell = text::Trim(cell.text)](const std::string& name) {
      return text::EqualsIgnoringCase(cell, name);
    });
  };
  const auto differs = [&row](const Cell& cell) { return cell.text != row.cells().front().text; };
  return std::ranges::all_of(row.cells(), is_name) && row.CountFilled() > 1 &&
         std::ranges::any_of(row.cells(), differs);
}

std::string SeamCheck::ExplainMalformed(std::string_view text) const {
  const char* cause = StartsOtherEncoding(text)                ? kOtherEncoding
                      : text.find(kByteOrderMark) != text.npos ? kInnerMark
                                                               : nullptr;
  return cause == nullptr ? "" : std::string(cause) + kSeamAdvice;
}

// --encoding would garble the text that is UTF-8, and has no effect after a mark.
std::string SeamCheck::ExplainEncoding(std::string_view text) const {
  if (StartsOtherEncoding(text)) {
    return std::string(kOtherEncoding) + kSeamAdvice;
  }
  return is_surely_utf8_ ? "the row is not UTF-8, unlike the text above it: correct it, or load "
                           "each file with its own --encoding instead of joining them"
                         : kNotUtf8;
}

}  // namespace firn::transfer
