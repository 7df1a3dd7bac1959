// SPDX-License-Identifier: Apache-2.0
//
// Base64 with padding (RFC 4648, section 4).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn {

inline constexpr std::string_view kBase64Digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

inline void AppendBase64(std::string& text, std::string_view bytes) {
  for (std::size_t at = 0; at < bytes.size(); at += 3) {
    const std::string_view three = bytes.substr(at, 3);
    unsigned bits = 0;
    for (std::size_t i = 0; i < 3; ++i) {
      bits = bits << 8 | (i < three.size() ? static_cast<unsigned char>(three[i]) : 0U);
    }
    for (std::size_t i = 0; i < 4; ++i) {
      text += i <= three.size() ? kBase64Digits[bits >> (18 - 6 * i) & 63] : '=';
    }
  }
}

// Returns kInvalidArgument with the offset if the text is malformed.
inline Result<std::string> ParseBase64(std::string_view text) {
  static constexpr std::uint8_t kInvalid = 64;
  static constexpr auto kValues = [] {
    std::array<std::uint8_t, 256> values{};
    values.fill(kInvalid);
    for (std::uint8_t i = 0; i < kInvalid; ++i) {
      values[static_cast<unsigned char>(kBase64Digits[i])] = i;
    }
    return values;
  }();
  const auto malformed = [](std::size_t at, const char* hint) {
    return Error{ErrorCode::kInvalidArgument,
                 "invalid base64 text at offset " + std::to_string(at) + ": " + hint};
  };
  const std::size_t end = text.find_last_not_of('=') + 1;  // 0 if the text is all padding.
  if (text.size() % 4 != 0 || text.size() - end > 2) {
    return malformed(text.size(), "pad it with = to a multiple of four characters");
  }
  std::string bytes;
  bytes.reserve(text.size() / 4 * 3);
  unsigned bits = 0;
  for (std::size_t at = 0; at < end; ++at) {
    const unsigned digit = kValues[static_cast<unsigned char>(text[at])];
    if (digit == kInvalid) {
      return malformed(at, "expected A-Z, a-z, 0-9, + or /");
    }
    bits = (bits << 6 | digit) & 0xFFFFFF;
    if (at % 4 != 0) {
      bytes += static_cast<char>(bits >> (6 - 2 * (at % 4)) & 0xFF);
    }
  }
  return bytes;
}

}  // namespace firn
