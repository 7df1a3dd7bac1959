// SPDX-License-Identifier: Apache-2.0
//
// Hexadecimal bytes and numbers, without "0x". The parsers accept both cases.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::text {

enum class HexCase : std::uint8_t { kLower, kUpper };

void AppendHexByte(std::string& text, char byte, HexCase letters = HexCase::kLower);
std::string Hex(std::string_view bytes);
// Pads with zeros to at least `digits_min` digits.
std::string HexNumber(std::uint64_t number, std::size_t digits_min = 1);

// Returns nullopt unless the text has two digits at `at`, which may be past its end.
std::optional<char> ParseHexByte(std::string_view text, std::size_t at);
// Returns kInvalidArgument with the offset if the text is malformed.
Result<std::string> ParseHex(std::string_view text);
// Returns nullopt unless the whole text is a number that fits.
std::optional<std::uint64_t> ParseHexNumber(std::string_view text);

}  // namespace firn::text
