// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/record.h"

#include <algorithm>

#include "base/printable.h"
#include "base/utf8.h"

namespace firn::transfer {

std::string Origin::Describe() const {
  return std::string(file) + (file.empty() ? "line " : ", line ") + std::to_string(line) +
         (item == 0 ? "" : ", item " + std::to_string(item));
}

std::string Quoted(std::string_view bytes) {
  constexpr std::size_t kShownBytes = 80;
  std::string text = "\"";
  std::size_t at = 0;
  while (at < std::min(bytes.size(), kShownBytes)) {
    const std::size_t start = at;
    const char32_t point = TakeCodePoint(bytes, at).value_or(0);
    // Escapes what is invisible or changes the direction of text.
    const bool is_letter =
        point > 0xAD && point != 0xFEFF && point != 0x61C && (point < 0x2000 || point > 0x206F);
    const std::string_view character = bytes.substr(start, at - start);
    text += is_letter ? std::string(character) : Printable(character);
  }
  return text + (at < bytes.size() ? "…\"" : "\"");
}

}  // namespace firn::transfer
