// SPDX-License-Identifier: Apache-2.0
//
// A table that maps a number to the byte with that value, so that a decoder can look up literal
// bytes and stored text in the same way, without a branch.
#pragma once

#include <array>
#include <cstddef>

namespace firn {

inline constexpr std::size_t kByteValueCount = 256;

// Has all values twice, so that the sum of two bytes is a valid index.
inline constexpr auto kByteValues = [] {
  std::array<char, 2 * kByteValueCount> values{};
  for (std::size_t i = 0; i < values.size(); ++i) {
    values[i] = static_cast<char>(i);
  }
  return values;
}();

}  // namespace firn
