// SPDX-License-Identifier: Apache-2.0
//
// A list of strings of any length, such as names, paths and JSON (docs/internals/format/packed.md).
// A string is a row of tokens. Each adds text that the list stores once, or bytes of the string
// before it. Frequent tokens have short codes. The strings form small groups, each of which decodes
// alone.
//
// The list stores the very tables that the reader uses, so opening it costs next to nothing.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace firn {

namespace token_format {

// Where a token's bytes come from. Never change these values.
enum class Source : std::uint8_t {
  kText = 0,       // The list's texts, at the token's offset.
  kByte = 1,       // The offset is the byte.
  kSamePlace = 2,  // The previous string, at the same position.
  kSuffix = 3,     // The end of the previous string.
};

// A token is length:8 | source:2 | ends_string:1 | offset:13, from the lowest bit.
inline constexpr std::size_t kTokenBytes = 3;
inline constexpr unsigned kSourceShift = 8;
inline constexpr unsigned kEndsStringShift = 10;
inline constexpr unsigned kOffsetShift = 11;
inline constexpr std::uint32_t kLengthMax = 255;
inline constexpr std::uint32_t kOffsetMax = 8191;

// The first bits of a code select a slot, which is code_bits:4 | addend:12. The sum of the code and
// the addend is the number of the token.
inline constexpr unsigned kSlotBits = 5;
inline constexpr std::uint32_t kSlots = 1U << kSlotBits;
inline constexpr std::uint32_t kCodeBitsMax = 15;
inline constexpr unsigned kAddendShift = 4;
inline constexpr std::uint32_t kNumberMask = 4095;

inline constexpr unsigned kGroupShiftMax = 5;
// Readers copy this much for every token, and take a slower path for a longer one.
inline constexpr std::size_t kQuickCopyBytes = 32;

}  // namespace token_format

// Trusts none of the list's bytes. Not thread-safe.
class TokenListReader {
 public:
  // `list` must be followed by eight readable bytes. Returns false if it is malformed.
  bool Open(std::string_view list, std::uint32_t count);

  // A group has 2 to the power of this strings.
  unsigned group_shift() const { return group_shift_; }
  // Returns string i, or nullopt if the codes are invalid. The result is valid until the next call.
  std::optional<std::string_view> At(std::uint32_t i);
  // Like At, but may return only enough of the string to compare it with `other`.
  std::optional<std::string_view> ForComparison(std::uint32_t i, std::string_view other);

 private:
  static constexpr std::uint32_t kNoGroup = UINT32_MAX;

  char* strings() { return large_strings_.empty() ? small_strings_.data() : large_strings_.data(); }
  std::string_view Decoded(std::uint32_t i) {
    return {strings() + starts_[i], starts_[i + 1] - starts_[i]};
  }
  void BeginGroup(std::uint32_t group);
  template <bool StopsAtDifference>
  std::optional<std::string_view> DecodeNext(std::string_view other);

  std::string_view base_;
  std::string_view texts_;
  std::string_view tokens_;
  const char* slots_ = nullptr;
  const char* group_offsets_ = nullptr;
  std::string_view codes_;
  unsigned group_shift_ = 0;
  std::size_t group_bytes_max_ = 0;

  // The group that is decoded in part.
  std::uint32_t group_ = kNoGroup;
  std::uint32_t decoded_count_ = 0;
  std::size_t bit_position_ = 0;
  std::array<std::uint32_t, (1U << token_format::kGroupShiftMax) + 1> starts_;
  std::array<char, 2048> small_strings_;
  std::vector<char> large_strings_;
};

}  // namespace firn
