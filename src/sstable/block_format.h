// SPDX-License-Identifier: Apache-2.0
//
// An uncompressed block is a header followed by columns (docs/internals/format/table.md, "Block").
// Data blocks and the index use the same format.
//
//   header | heads | head lengths | stamps | tail ends | value ends | prefix | tails | values |
//   zeros
//
// A key is the concatenation of prefix, head and tail. Heads are little-endian integers that sort
// like the key bytes, so a search compares them directly. Only rebuilding a key needs a byte swap.
#pragma once

#include <cstddef>
#include <cstdint>

namespace firn::block_format {

inline constexpr std::size_t kHeadWidthAt = 0;      // u8: 0, 2, 4 or 8 bytes of key in a head.
inline constexpr std::size_t kStampWidthAt = 1;     // u8: 0, 1, 2, 4 or 8.
inline constexpr std::size_t kTailEndWidthAt = 2;   // u8: 0, 2 or 4; 0 for fixed-length tails.
inline constexpr std::size_t kValueEndWidthAt = 3;  // u8: the same for values.
inline constexpr std::size_t kCountAt = 4;          // u32
inline constexpr std::size_t kPrefixBytesAt = 8;    // u32
inline constexpr std::size_t kTailStrideAt = 12;    // u32: tail length, if fixed.
inline constexpr std::size_t kValueStrideAt = 16;   // u32: the same for values.
inline constexpr std::size_t kFlagsAt = 20;         // u8
inline constexpr std::size_t kUniformKindAt = 21;   // u8: kind of all entries if kind bits are 0.
inline constexpr std::size_t kKindBitsAt = 22;      // u8: 0 or 3 low bits of a stamp.
inline constexpr std::size_t kReservedAt = 23;      // u8: 0
inline constexpr std::size_t kSmallestSequenceAt = 24;  // u64: the base for stamps.
inline constexpr std::size_t kLargestSequenceAt = 32;   // u64
inline constexpr std::size_t kHeaderBytes = 40;

// Some key has another version in this block or an adjacent one.
inline constexpr std::uint8_t kMultiVersion = 1;
inline constexpr std::uint8_t kHasTombstone = 2;
// Some keys end within their heads, so a column stores the length of each head.
inline constexpr std::uint8_t kShortHeads = 4;
inline constexpr std::uint8_t kKnownFlags = 7;

inline constexpr std::uint8_t kStampKindBits = 3;

// A stored block may be zero-padded to the end of its page.
inline constexpr std::size_t kPaddingBytesMax = 4095;

// Readers load eight bytes at any offset, so a block's buffer needs this much extra space.
inline constexpr std::size_t kSlackBytes = 8;

// Fits a maximum-size value with its key, or many small entries.
inline constexpr std::size_t kBlockBytesMax = (std::size_t{64} << 20) + (std::size_t{1} << 20);

}  // namespace firn::block_format
