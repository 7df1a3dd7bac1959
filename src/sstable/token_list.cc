// SPDX-License-Identifier: Apache-2.0
#include "sstable/token_list.h"

#include <cstring>

#include "base/coding.h"
#include "sstable/bit_stream.h"
#include "sstable/byte_values.h"

namespace firn {

// The slots follow the base, the texts and the tokens, so wide loads from those stay in the list.
static_assert(token_format::kQuickCopyBytes <= token_format::kSlots * sizeof(std::uint16_t));

bool TokenListReader::Open(std::string_view list, std::uint32_t count) {
  using namespace token_format;
  Decoder in(list);
  group_ = kNoGroup;
  group_shift_ = in.Little<std::uint8_t>();
  if (group_shift_ > kGroupShiftMax) {
    return false;
  }
  group_bytes_max_ = in.Little<std::uint16_t>();
  base_ = in.String();
  texts_ = in.String();
  tokens_ = in.Bytes(in.Little<std::uint16_t>() * kTokenBytes);
  slots_ = in.Bytes(kSlots * sizeof(std::uint16_t)).data();
  group_offsets_ = in.Bytes((((count - 1) >> group_shift_) + 1) * sizeof(std::uint16_t)).data();
  codes_ = in.rest();
  const std::size_t room = group_bytes_max_ + kQuickCopyBytes;
  large_strings_.resize(room > small_strings_.size() ? room : 0);
  return in.ok();
}

void TokenListReader::BeginGroup(std::uint32_t group) {
  group_ = group;
  decoded_count_ = starts_[0] = 0;
  bit_position_ =
      std::size_t{8} * LoadLittle<std::uint16_t>(group_offsets_ + group * sizeof(std::uint16_t));
}

// A binary search compares the first strings of several groups, and decodes the rest of only one.
std::optional<std::string_view> TokenListReader::ForComparison(std::uint32_t i,
                                                               std::string_view other) {
  const std::uint32_t group = i >> group_shift_;
  if (group == group_ || group << group_shift_ != i) {
    return At(i);
  }
  BeginGroup(group);
  return DecodeNext<true>(other);
}

std::optional<std::string_view> TokenListReader::At(std::uint32_t i) {
  if (i >> group_shift_ != group_) {
    BeginGroup(i >> group_shift_);
  }
  i -= group_ << group_shift_;
  while (decoded_count_ <= i) {
    if (!DecodeNext<false>({})) {
      return std::nullopt;
    }
  }
  return Decoded(i);
}

// The only branch that depends on valid data is the end of the string. Members are copied first,
// because the output could alias them.
template <bool StopsAtDifference>
std::optional<std::string_view> TokenListReader::DecodeNext(std::string_view other) {
  using namespace token_format;
  const std::string_view previous = decoded_count_ == 0 ? base_ : Decoded(decoded_count_ - 1);
  const std::array<std::string_view, 4> sources = {
      texts_, {kByteValues.data(), kByteValueCount}, previous, previous};
  const std::string_view codes = codes_;
  const std::string_view tokens = tokens_;
  const char* const slots = slots_;
  char* const out = strings() + starts_[decoded_count_];
  const std::size_t room = group_bytes_max_ - starts_[decoded_count_];
  std::size_t position = bit_position_;
  if (position > 8 * codes.size()) {
    return std::nullopt;
  }
  std::uint64_t window = BitsAt(codes.data(), position);
  std::uint32_t size = 0;
  for (std::uint32_t token = 0; (token >> kEndsStringShift & 1) == 0;) {
    const std::uint32_t slot =
        LoadLittle<std::uint16_t>(slots + (window >> (64 - kSlotBits)) * sizeof(std::uint16_t));
    const unsigned bits = slot & kCodeBitsMax;
    const std::size_t number = ((window >> (-bits % 64)) + (slot >> kAddendShift)) & kNumberMask;
    window = BitsAt(codes.data(), position) << bits;  // This load need not wait for `bits`.
    position += bits;
    if (bits == 0 || position > 8 * codes.size() || number * kTokenBytes >= tokens.size())
        [[unlikely]] {
      return std::nullopt;
    }
    token = LoadLittle<std::uint32_t>(tokens.data() + number * kTokenBytes);
    const std::uint32_t length = token & kLengthMax;
    const std::uint32_t source = token >> kSourceShift & 3;
    const std::uint32_t stored_offset = token >> kOffsetShift & kOffsetMax;
    const std::array<std::uint32_t, 4> offsets = {
        stored_offset, stored_offset, size, static_cast<std::uint32_t>(previous.size()) - length};
    const std::uint64_t offset = offsets[source];
    if (offset + length > sources[source].size() || size + length > room) [[unlikely]] {
      return std::nullopt;
    }
    const char* const from = sources[source].data() + offset;
    // In two halves, which compilers inline. The overlap affects only bytes beyond the token.
    constexpr std::size_t kHalf = kQuickCopyBytes / 2;
    std::memmove(out + size, from, kHalf);
    std::memmove(out + size + kHalf, from + kHalf, kHalf);
    if (length > kQuickCopyBytes) [[unlikely]] {
      std::memcpy(out + size, from, length);
    }
    if (StopsAtDifference && length > 0 && (size >= other.size() || *from != other[size])) {
      return std::string_view(out, size + 1);  // The string does not count as decoded.
    }
    size += length;
  }
  bit_position_ = position;
  starts_[decoded_count_ + 1] = starts_[decoded_count_] + size;
  ++decoded_count_;
  return std::string_view(out, size);
}

}  // namespace firn
