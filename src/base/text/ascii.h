// SPDX-License-Identifier: Apache-2.0
//
// Trims text and changes its case. Ignores the locale, and leaves bytes outside ASCII unchanged.
#pragma once

#include <string>
#include <string_view>

namespace firn::text {

// Removes spaces, tabs and line ends from both sides.
std::string_view Trim(std::string_view text);
std::string_view Trim(std::string_view text, std::string_view characters);
std::string_view TrimLeft(std::string_view text, std::string_view characters);
std::string_view TrimRight(std::string_view text, std::string_view characters);

constexpr char LowerCaseOf(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
std::string LowerCase(std::string_view text);
std::string UpperCase(std::string_view text);
bool EqualsIgnoringCase(std::string_view a, std::string_view b);

}  // namespace firn::text
