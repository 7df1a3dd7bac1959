// SPDX-License-Identifier: Apache-2.0
#include "base/printable.h"

#include "base/text/hex.h"

namespace firn {

std::string Printable(std::string_view bytes, std::size_t length_max) {
  std::string text;
  for (char c : bytes.substr(0, length_max)) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '\\') {
      text += "\\\\";
    } else if (byte >= 0x20 && byte < 0x7F) {
      text += c;
    } else {
      text += "\\x";
      text::AppendHexByte(text, c);
    }
  }
  if (bytes.size() > length_max) {
    text += "…(" + std::to_string(bytes.size()) + " bytes)";
  }
  return text;
}

}  // namespace firn
