// SPDX-License-Identifier: Apache-2.0
//
// Integers of any width in a row of bytes, with the most significant bit first.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/coding.h"

namespace firn {

// Returns at least 57 bits from bit `position` on, aligned to the left. Reads eight bytes.
inline std::uint64_t BitsAt(const char* bytes, std::size_t position) {
  return std::byteswap(LoadLittle<std::uint64_t>(bytes + position / 8)) << position % 8;
}

// Appends to a string, which is complete only after EndByte.
class BitWriter {
 public:
  explicit BitWriter(std::string& out) : out_(out) {}

  // `value` must fit in `bits`, which are at most 32.
  void Put(std::uint32_t value, unsigned bits) {
    pending_ = pending_ << bits | value;
    pending_bits_ += bits;
    if (pending_bits_ >= 32) {
      pending_bits_ -= 32;
      PutLittle(out_, std::byteswap(static_cast<std::uint32_t>(pending_ >> pending_bits_)));
    }
  }
  // Fills the last byte with zeros.
  void EndByte() {
    Put(0, -pending_bits_ % 8);
    for (; pending_bits_ > 0; pending_bits_ -= 8) {
      out_.push_back(static_cast<char>(pending_ >> (pending_bits_ - 8)));
    }
  }

 private:
  std::string& out_;
  std::uint64_t pending_ = 0;
  unsigned pending_bits_ = 0;
};

}  // namespace firn
