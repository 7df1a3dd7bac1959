// SPDX-License-Identifier: Apache-2.0
//
// The keys or the values of a packed page: a column list or a token list, whichever suits them.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "sstable/column_list.h"
#include "sstable/token_list.h"

namespace firn {

// `strings` must not be empty, must follow each other in memory, and have at most 65,535 bytes
// together. Returns an empty string if neither kind of list can hold them.
std::string EncodePackedList(std::span<const std::string_view> strings);

// Trusts none of the list's bytes. Not thread-safe.
class PackedListReader {
 public:
  // `list` must be followed by eight readable bytes.
  void Open(std::string_view list, std::uint32_t count);
  // False once the list has proved malformed. All strings are then empty.
  bool ok() const { return kind_ != Kind::kMalformed; }

  // Strings are cheapest to read in order, from a multiple of 2 to the power of this.
  unsigned group_shift() const { return kind_ == Kind::kTokens ? tokens_.group_shift() : 0; }
  // The result is valid until the next call.
  std::string_view At(std::uint32_t i);
  // Like At(i).compare(other).
  int Compare(std::uint32_t i, std::string_view other);

 private:
  enum class Kind : std::uint8_t { kMalformed, kColumns, kTokens };

  Kind kind_ = Kind::kMalformed;
  ColumnListReader columns_;
  TokenListReader tokens_;
};

}  // namespace firn
