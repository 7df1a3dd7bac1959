// SPDX-License-Identifier: Apache-2.0
//
// The column offsets of a stored index (block.h), used to reread a range of its entries. Every
// column is an array, so the same slice of each forms a valid block. Immutable and thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn {

class IndexColumns {
 public:
  // Reads index bytes starting at offset `at`.
  using Reader = std::function<Result<void>(std::uint64_t at, std::span<char> out)>;

  // An entry, and where its bytes begin in the two columns of variable width.
  struct Position {
    std::uint32_t entry;
    std::uint32_t tail;
    std::uint32_t value;
  };
  struct Range {
    std::uint64_t begin;
    std::uint64_t end;
  };
  static constexpr std::size_t kColumns = 7;

  // `index` must be a block that Block::Parse accepts.
  explicit IndexColumns(std::string_view index);

  // Returns the entries [first, last) as a standalone block. Issues at most one read per non-empty
  // column, and propagates errors from `read`.
  Result<std::string> Cut(std::uint32_t first, std::uint32_t last, const Reader& read) const;

  // `index` is the constructor's. `entry` may be one past the last.
  Position PositionOf(std::string_view index, std::uint32_t entry) const;
  // The bytes that Cut reads in each column. Some ranges are empty.
  std::array<Range, kColumns> RangesOf(const Position& first, const Position& last) const;

  std::size_t memory_bytes() const { return head_.capacity() + prefix_.capacity(); }

 private:
  // A column of end offsets into a column of bytes.
  struct Ends {
    std::uint64_t at = 0;
    unsigned width = 0;  // 0: all entries have `stride` bytes.
    std::uint32_t stride = 0;
  };
  static std::uint64_t StartOf(const Ends& ends, std::string_view index, std::uint64_t entry);
  Result<Range> CutEnds(const Ends& ends, Range entries, const Reader& read,
                        std::string& out) const;
  void SetLargestSequence(std::string& block, std::string_view stamps) const;

  std::string head_;  // The index block's header.
  std::string prefix_;
  unsigned head_width_ = 0;
  unsigned length_width_ = 0;  // 1 if there is a head length column, else 0.
  unsigned stamp_width_ = 0;
  std::uint64_t lengths_at_ = 0;
  std::uint64_t stamps_at_ = 0;
  Ends tail_ends_;
  Ends value_ends_;
  std::uint64_t tails_at_ = 0;
  std::uint64_t values_at_ = 0;
};

}  // namespace firn
