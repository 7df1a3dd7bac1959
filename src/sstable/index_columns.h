// SPDX-License-Identifier: Apache-2.0
//
// Where the entries of a stored index lie, column by column (block_format.h), so that some of them
// can be read again without the others. Since every column is an array, the same entries of each
// are a block themselves. Immutable, so thread-safe.
#pragma once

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
  // Reads the bytes of the index from `at` on.
  using Reader = std::function<Result<void>(std::uint64_t at, std::span<char> out)>;

  // Of a block that Block::Parse accepts.
  explicit IndexColumns(std::string_view index);

  // The entries from `first` to before `last` as a block of their own. At most one read for each
  // column that is not empty. Fails with what `read` fails with.
  Result<std::string> Cut(std::uint32_t first, std::uint32_t last, const Reader& read) const;

  std::size_t memory_bytes() const { return head_.capacity() + prefix_.capacity(); }

 private:
  // A column of integers that say where each entry ends in a column of bytes.
  struct Ends {
    std::uint64_t at = 0;
    unsigned width = 0;        // 0: all entries have `stride` bytes.
    std::uint32_t stride = 0;  // Of the column of bytes.
  };
  struct Range {
    std::uint64_t begin;
    std::uint64_t end;
  };
  Result<Range> CutEnds(const Ends& ends, Range entries, const Reader& read,
                        std::string& out) const;
  void SetLargestSequence(std::string& block, std::string_view stamps) const;

  std::string head_;  // Of the index.
  std::string prefix_;
  unsigned head_width_ = 0;
  unsigned length_width_ = 0;  // Of head lengths: 1, or 0 where there are none.
  unsigned stamp_width_ = 0;
  std::uint64_t lengths_at_ = 0;
  std::uint64_t stamps_at_ = 0;
  Ends tail_ends_;
  Ends value_ends_;
  std::uint64_t tails_at_ = 0;
  std::uint64_t values_at_ = 0;
};

}  // namespace firn
