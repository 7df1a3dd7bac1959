// SPDX-License-Identifier: Apache-2.0
//
// A list of short strings with a fixed layout, such as numbers, binary rows and hashes
// (docs/internals/format/packed.md). Each byte position is a column, which takes only as many bits
// as its different values need. All strings take the same number of bits, so each decodes alone.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace firn {

inline constexpr std::size_t kColumnCountMax = 255;

// Appends the list to `out`. Returns false, and appends nothing, if a string has more than
// kColumnCountMax bytes. `strings` must not be empty.
bool EncodeColumnList(std::span<const std::string_view> strings, std::string& out);

// Trusts none of the list's bytes. Not thread-safe.
class ColumnListReader {
 public:
  // `list` must be followed by eight readable bytes. Returns false if it is malformed.
  bool Open(std::string_view list, std::uint32_t count);

  // Returns string i, or only its first `bytes_max` bytes. The result is valid until the next call.
  std::string_view At(std::uint32_t i, std::size_t bytes_max = kColumnCountMax);

 private:
  std::string_view fields_;
  const char* alphabets_ = nullptr;
  const char* rows_ = nullptr;
  std::size_t row_bits_ = 0;
  std::size_t length_min_ = 0;
  std::size_t length_max_ = 0;
  unsigned length_bits_ = 0;
  std::array<char, kColumnCountMax> string_;  // Always holds the constant columns.
};

}  // namespace firn
