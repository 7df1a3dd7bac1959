// SPDX-License-Identifier: Apache-2.0
//
// The characters that a terminal may obey or hide, and which output therefore escapes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>

#include "base/text/hex.h"
#include "base/utf8.h"

namespace firn {

// Controls, direction marks, and characters without a width.
constexpr bool IsInvisible(char32_t point) {
  return point < 0x20 || (point >= 0x7F && point < 0xA0) || (point >= 0x200B && point <= 0x200F) ||
         (point >= 0x2028 && point <= 0x202E) || (point >= 0x2060 && point <= 0x206F) ||
         point == 0xAD || point == 0x61C || point == 0xFEFF;
}

// Rewrites them as \uXXXX in the JSON string that fills `json` from `from` on. Its value stays the
// same.
inline void EscapeInvisibleInJson(std::string& json, std::size_t from = 0) {
  const auto first = std::find_if(json.begin() + static_cast<std::ptrdiff_t>(from), json.end(),
                                  [](unsigned char byte) { return byte >= 0x7F; });
  const std::string rest(first, json.end());
  json.erase(first, json.end());
  std::size_t copied = 0;
  for (std::size_t at = 0; at < rest.size();) {
    const std::size_t start = at;
    if (const std::optional<char32_t> point = TakeCodePoint(rest, at);
        point && IsInvisible(*point)) {
      json.append(rest, copied, start - copied) += "\\u";
      text::AppendHexByte(json, static_cast<char>(*point >> 8));
      text::AppendHexByte(json, static_cast<char>(*point));
      copied = at;
    }
  }
  json.append(rest, copied);
}

}  // namespace firn
