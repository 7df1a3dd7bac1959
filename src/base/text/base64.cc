// SPDX-License-Identifier: Apache-2.0
#include "base/text/base64.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace firn::text {

constexpr std::string_view kBase64Digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void AppendBase64(std::string& text, std::string_view bytes) {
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

std::string Base64(std::string_view bytes) {
  std::string text;
  AppendBase64(text, bytes);
  return text;
}

Result<std::string> ParseBase64(std::string_view text) {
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

Result<std::string> ParseUnpaddedBase64(std::string_view text) {
  std::string padded(text);
  padded.resize((text.size() + 3) / 4 * 4, '=');
  return ParseBase64(padded);
}

std::string Base64Url(std::string_view bytes) {
  std::string text = Base64(bytes);
  std::erase(text, '=');
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  return text;
}

std::optional<std::string> ParseBase64Url(std::string_view text) {
  std::string standard(text);
  std::ranges::replace(standard, '-', '+');
  std::ranges::replace(standard, '_', '/');
  Result<std::string> bytes = ParseUnpaddedBase64(standard);
  if (!bytes || Base64Url(*bytes) != text) {
    return std::nullopt;
  }
  return *std::move(bytes);
}

}  // namespace firn::text
