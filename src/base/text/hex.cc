// SPDX-License-Identifier: Apache-2.0
#include "base/text/hex.h"

#include <array>
#include <charconv>
#include <system_error>

namespace firn::text {

void AppendHexByte(std::string& text, char byte, HexCase letters) {
  const char* digits = letters == HexCase::kLower ? "0123456789abcdef" : "0123456789ABCDEF";
  text += digits[static_cast<unsigned char>(byte) >> 4];
  text += digits[static_cast<unsigned char>(byte) & 15];
}

std::string Hex(std::string_view bytes) {
  std::string text;
  text.reserve(2 * bytes.size());
  for (const char byte : bytes) {
    AppendHexByte(text, byte);
  }
  return text;
}

std::string HexNumber(std::uint64_t number, std::size_t digits_min) {
  std::array<char, 16> digits{};
  const char* end = std::to_chars(digits.data(), digits.data() + digits.size(), number, 16).ptr;
  const auto count = static_cast<std::size_t>(end - digits.data());
  std::string text(count < digits_min ? digits_min - count : 0, '0');
  text.append(digits.data(), count);
  return text;
}

std::optional<char> ParseHexByte(std::string_view text, std::size_t at) {
  if (at > text.size() || text.size() - at < 2) {
    return std::nullopt;
  }
  const std::optional<std::uint64_t> byte = ParseHexNumber(text.substr(at, 2));
  return byte ? std::optional(static_cast<char>(*byte)) : std::nullopt;
}

Result<std::string> ParseHex(std::string_view text) {
  std::string bytes;
  for (std::size_t at = 0; at < text.size(); at += 2) {
    const std::optional<char> byte = ParseHexByte(text, at);
    if (!byte) {
      return Error{ErrorCode::kInvalidArgument, "invalid hexadecimal text at offset " +
                                                    std::to_string(at) +
                                                    ": expected two digits per byte"};
    }
    bytes += *byte;
  }
  return bytes;
}

std::optional<std::uint64_t> ParseHexNumber(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, 16);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number)
                                                                  : std::nullopt;
}

}  // namespace firn::text
