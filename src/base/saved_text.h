// SPDX-License-Identifier: Apache-2.0
//
// Undoes what editors and shells add when they save text: a byte order mark, UTF-16 (the default of
// Windows PowerShell), and line ends.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/text/ascii.h"

namespace firn {

inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

inline bool HasUtf16Mark(std::string_view bytes) {
  return bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff");
}

inline void AppendUtf8(std::string& text, char32_t point) {
  constexpr unsigned kLeads[] = {0, 0xC0, 0xE0, 0xF0};
  int more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  text += static_cast<char>(kLeads[more] | point >> (6 * more));
  while (more-- > 0) {
    text += static_cast<char>(0x80 | (point >> (6 * more) & 0x3F));
  }
}

// Returns the text without its byte order mark, converted to UTF-8 if the mark says UTF-16.
inline std::string DecodeSavedText(std::string_view bytes) {
  if (!HasUtf16Mark(bytes)) {
    return std::string(bytes.substr(bytes.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0));
  }
  const std::size_t high = bytes.front() == '\xfe' ? 0 : 1;
  const auto unit = [&](std::size_t at) {
    return static_cast<char32_t>(static_cast<unsigned char>(bytes[at + high]) << 8 |
                                 static_cast<unsigned char>(bytes[at + 1 - high]));
  };
  std::string text;
  for (std::size_t at = 2; at + 2 <= bytes.size(); at += 2) {
    char32_t point = unit(at);
    if ((point & 0xFC00) == 0xD800 && at + 4 <= bytes.size() && (unit(at + 2) & 0xFC00) == 0xDC00) {
      at += 2;
      point = 0x10000 + ((point & 0x3FF) << 10 | (unit(at) & 0x3FF));
    }
    AppendUtf8(text, point);
  }
  return text;
}

// Also removes the line ends that follow a single line. Spaces stay.
inline std::string DecodeSavedLine(std::string_view bytes) {
  return std::string(text::TrimRight(DecodeSavedText(bytes), "\r\n"));
}

}  // namespace firn
