// SPDX-License-Identifier: Apache-2.0
//
// A table's index holds each block's extent and a separator, which sorts at or after the block's
// last entry and before the next block's first. The index is itself a block keyed by separators, so
// a search compares heads first and full keys on a tie. Separators are as short as possible. One
// carries a sequence only if a key's versions span two blocks, so a search always finds the one
// block that can hold the answer.
//
// The index is kept in its stored or a compact form, plus a sample of the heads that is small
// enough to stay in the CPU caches. Immutable and thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "format/entry.h"
#include "sstable/block.h"
#include "sstable/block_builder.h"
#include "sstable/block_memory.h"
#include "sstable/table_format.h"

namespace firn {

class TableIndex {
 public:
  // Holds no blocks.
  TableIndex() = default;
  // Parses an index section without its trailer, or one partition. Returns kCorruption unless the
  // blocks are contiguous and exactly cover [data_begin, data_end).
  static Result<TableIndex> Parse(std::string_view bytes, std::uint64_t data_end,
                                  std::uint64_t data_begin = 0);
  // Roughly halves the memory of an index for caching, by recomputing the key prefix and storing
  // extents relative to the first block. Returns it unchanged if the offsets exceed 32 bits.
  TableIndex Compacted() &&;

  std::uint32_t block_count() const { return separators_.count(); }
  // Returns the only block that can hold the first entry at or after (key, as_of), or block_count()
  // if that is past the end.
  std::uint32_t Find(std::string_view key, SequenceNumber as_of) const {
    return Find(key, as_of, Narrow(key));
  }
  // Find in two steps, so that Narrow's prefetches can complete in between. The block is in the
  // range or just after it, unless separators share their first eight bytes.
  Block::Range Narrow(std::string_view key) const { return separators_.Narrow(key, samples_); }
  std::uint32_t Find(std::string_view key, SequenceNumber as_of, Block::Range near) const {
    return near.last == Exactly(0).last ? near.first : separators_.LowerBound(key, as_of, near);
  }
  // For repeating a Find whose result is known.
  static constexpr Block::Range Exactly(std::uint32_t block) { return {block, UINT32_MAX}; }
  // Requires block < block_count().
  table_format::BlockExtent extent(std::uint32_t block) const;

  // One for each block.
  const Block& separators() const { return separators_; }

  std::size_t memory_bytes() const {
    return bytes_.capacity() + samples_.capacity() * sizeof(std::uint64_t);
  }

 private:
  Result<void> AdoptBytes(std::string_view bytes);

  // Moving a vector keeps pointers into it valid.
  std::vector<char, block_memory::Allocator<char>> bytes_;
  Block separators_;
  std::uint64_t begin_ = 0;             // Base offset for relative extents.
  std::vector<std::uint64_t> samples_;  // Sampled separator heads.
};

// Collects the index while a table is written. Not thread-safe.
class TableIndexBuilder {
 public:
  // Adds a block. `last` is its last entry, and `next_key` is the next block's first key.
  void Add(const table_format::BlockExtent& block, const Entry& last, std::string_view next_key);
  // Adds the table's last block.
  void AddLast(const table_format::BlockExtent& block, std::string_view last_key);

  std::size_t estimated_bytes() const { return builder_.estimated_bytes(); }
  // Separators are held whole until Finish.
  std::size_t memory_bytes() const { return builder_.key_bytes(); }
  std::uint64_t block_count() const { return builder_.count(); }
  void Finish(std::string& out) { builder_.Finish(out); }

 private:
  void AddSeparator(const table_format::BlockExtent& block, std::string_view separator,
                    SequenceNumber sequence);

  BlockBuilder builder_;
  std::string separator_;
};

// A separator is long if keys share this many bytes.
inline constexpr std::size_t kLongSeparatorBytes = 256;

// The size that a block or an index partition should reach before it ends with this separator.
// Otherwise long keys would make an index as large as the data, and a summary as large as the
// index.
inline std::size_t BytesWorthSeparator(std::size_t separator_bytes) {
  return separator_bytes < kLongSeparatorBytes ? 0 : 8 * separator_bytes;
}

// Sets `out` to a shortest key in [last, next). Requires last < next.
void ShortestSeparator(std::string_view last, std::string_view next, std::string& out);

}  // namespace firn
