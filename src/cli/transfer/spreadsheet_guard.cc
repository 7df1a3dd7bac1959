// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/spreadsheet_guard.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/text/ascii.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {
namespace {

// Excel shows longer numbers with an exponent, and saves them that way.
constexpr std::size_t kExactDigits = 11;
// Enough for a currency sign, or for 年, 月 and 日.
constexpr int kSymbolBytesMax = 9;

bool IsDigit(char c) { return c >= '0' && c <= '9'; }
bool IsLetter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

// Whether these letters can be part of a number, a date or a time.
bool IsNumberWord(std::string_view letters, bool follows_digit) {
  constexpr std::string_view kMonths[] = {"january",  "february", "march",  "april",     "may",
                                          "june",     "july",     "august", "september", "october",
                                          "november", "december", "mai",    "oktober",   "dezember",
                                          "enero",    "abril",    "agosto", "diciembre"};
  constexpr std::string_view kSuffixes[] = {"e", "a", "p", "am", "pm", "t", "z"};
  const std::string word = text::LowerCase(letters.substr(0, 10));
  return (follows_digit && std::ranges::count(kSuffixes, word) > 0) ||
         (word.size() >= 3 && std::ranges::any_of(kMonths, [&word](std::string_view month) {
            return month.starts_with(word);
          }));
}

// What converts depends on the locale, so this errs towards true.
bool LooksLikeNumberOrDate(std::string_view text) {
  constexpr std::string_view kPunctuation = " .,:/-+()%$'";
  bool has_digit = false;
  int symbol_bytes = 0;
  for (std::size_t at = 0; at < text.size();) {
    const std::string_view rest = text.substr(at);
    const std::string_view letters(rest.begin(), std::ranges::find_if_not(rest, IsLetter));
    at += std::max<std::size_t>(letters.size(), 1);
    const char c = rest.front();
    has_digit = has_digit || IsDigit(c);
    const bool fits = !letters.empty()  ? IsNumberWord(letters, has_digit)
                      : (c & 0x80) != 0 ? ++symbol_bytes <= kSymbolBytesMax
                                        : IsDigit(c) || kPunctuation.find(c) != kPunctuation.npos;
    if (!fits) {
      return false;
    }
  }
  return has_digit;
}

}  // namespace

bool NeedsGuard(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of('\''), text.size()));
  if (text.starts_with('\t') || text.starts_with('\r')) {
    return true;
  }
  if (text.size() <= kExactDigits && std::ranges::all_of(text, IsDigit)) {
    return text.size() > 1 && text.front() == '0';
  }
  while (!text.empty() && static_cast<unsigned char>(text.front()) <= ' ') {
    text.remove_prefix(1);
  }
  const std::string word = text::LowerCase(text::Trim(text).substr(0, 6));
  return text.substr(0, 1).find_first_of("=+-@#") == 0 || word == "true" || word == "false" ||
         LooksLikeNumberOrDate(text);
}

bool NumberNeedsGuard(std::string_view number) {
  return std::cmp_greater(std::ranges::count_if(number, IsDigit), kExactDigits) ||
         number.find_first_of("eE") != std::string_view::npos;
}

}  // namespace firn::transfer
