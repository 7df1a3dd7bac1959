// SPDX-License-Identifier: Apache-2.0
//
// A blob file is a table without a filter whose keys are ordinals and whose values are the chunks
// of separated values, one for each block (docs/format/blob.md). Whatever caches, verifies, scrubs
// or copies tables therefore works on blob files too.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/block_cache.h"
#include "sstable/table_sections.h"
#include "sstable/table_writer.h"

namespace firn {

// The key of a chunk: its ordinal in big-endian order.
class ChunkKey {
 public:
  explicit ChunkKey(std::uint32_t ordinal) {
    StoreLittle(bytes_.data(), __builtin_bswap32(ordinal));
  }
  // Returns UINT32_MAX, which no reference uses, for any other key.
  static std::uint32_t OrdinalOf(std::string_view key) {
    return key.size() == 4 ? __builtin_bswap32(LoadLittle<std::uint32_t>(key.data())) : UINT32_MAX;
  }

  std::string_view view() const { return {bytes_.data(), bytes_.size()}; }
  Entry EntryFor(std::string_view chunk) const {
    return {.key = view(), .sequence = {1}, .kind = Kind::kPut, .value = chunk};
  }

 private:
  std::array<char, 4> bytes_{};
};

// Allocates a block whose only entry has `bytes` under this key. The caller writes them to the end
// of its room. A value of several chunks is cached in this form, in place of its first chunk.
RefPointer<CachedBlock> MakeValueBlock(const ChunkKey& key, std::size_t bytes);

// Returns where a chunk is stored. Fails with kCorruption if the file lacks it.
Result<table_format::BlockExtent> FindChunk(const TableSections& file, std::uint32_t ordinal);

// Reads one chunk from the file. Bypasses the cache, which may hold a whole value in its place.
// Read errors become kCorruption.
Result<std::string> ReadChunk(const TableSections& file, std::uint32_t ordinal);

// Verifies the chunks and copies them as they are stored. `ordinals` must ascend. Calls `pause`
// about every megabyte, and stops at its error. Read errors become kCorruption.
Result<void> CopyChunks(const TableSections& from, std::span<const std::uint32_t> ordinals,
                        TableWriter& to, const std::function<Result<void>()>& pause);

}  // namespace firn
