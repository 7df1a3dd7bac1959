// SPDX-License-Identifier: Apache-2.0
//
// Stateless, thread-safe text helpers: escaping, edit distance and UTF-8 decoding.
#pragma once

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace firn {

// --- Escaping.

// Escapes bytes as one unambiguous line: backslashes are doubled, and anything but printable ASCII
// becomes \xNN. Input longer than `length_max` is truncated and ends in "…(n bytes)".
inline std::string Printable(std::string_view bytes, std::size_t length_max = 64) {
  constexpr char kDigits[] = "0123456789abcdef";
  std::string text;
  for (char c : bytes.substr(0, length_max)) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '\\') {
      text += "\\\\";
    } else if (byte >= 0x20 && byte < 0x7F) {
      text += c;
    } else {
      text += "\\x";
      text += kDigits[byte >> 4];
      text += kDigits[byte & 15];
    }
  }
  if (bytes.size() > length_max) {
    text += "…(" + std::to_string(bytes.size()) + " bytes)";
  }
  return text;
}

// --- Edit distance.

// Returns the Levenshtein distance, used to suggest corrections for misspelled words.
inline std::size_t EditDistance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (std::size_t i = 0; i < a.size(); ++i) {
    std::size_t diagonal = row[0];
    row[0] = i + 1;
    for (std::size_t j = 0; j < b.size(); ++j) {
      const std::size_t changed = diagonal + (a[i] == b[j] ? 0 : 1);
      diagonal = row[j + 1];
      row[j + 1] = std::min({changed, row[j] + 1, diagonal + 1});
    }
  }
  return row.back();
}

// --- UTF-8.
//
// Strict decoding per RFC 3629: rejects overlong forms, surrogates and values above U+10FFFF.

inline constexpr char32_t kReplacementCharacter = 0xFFFD;

// Decodes the code point at `at` and advances past it. On invalid input, advances one byte and
// returns nullopt. Requires at < bytes.size().
inline std::optional<char32_t> TakeCodePoint(std::string_view bytes, std::size_t& at) {
  const auto lead = static_cast<unsigned char>(bytes[at++]);
  if (lead < 0x80) {
    return lead;
  }
  const std::size_t more = lead >= 0xF0 ? 3 : lead >= 0xE0 ? 2 : 1;
  if (lead < 0xC2 || lead > 0xF4 || bytes.size() - at < more) {
    return std::nullopt;
  }
  char32_t point = lead & (0x3Fu >> more);
  for (std::size_t i = 0; i < more; ++i) {
    const auto byte = static_cast<unsigned char>(bytes[at + i]);
    if ((byte & 0xC0) != 0x80) {
      return std::nullopt;
    }
    point = point << 6 | (byte & 0x3F);
  }
  constexpr char32_t kSmallest[] = {0x80, 0x800, 0x10000};
  if (point < kSmallest[more - 1] || point > 0x10FFFF || (point >= 0xD800 && point < 0xE000)) {
    return std::nullopt;
  }
  at += more;
  return point;
}

}  // namespace firn
