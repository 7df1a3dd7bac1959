// SPDX-License-Identifier: Apache-2.0
//
// A blob file is a table without a filter whose keys are ordinals and whose values are the chunks
// of separated values, one for each block (docs/internals/format/blob.md). Whatever caches,
// verifies, scrubs or copies tables therefore works on blob files too.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "firn/result.h"
#include "format/blob_reference.h"
#include "format/entry.h"
#include "sstable/block_cache.h"
#include "sstable/table_sections.h"
#include "sstable/table_writer.h"

namespace firn {

// The key of a chunk: its ordinal in big-endian order.
class ChunkKey {
 public:
  explicit ChunkKey(std::uint32_t ordinal) { StoreLittle(bytes_.data(), std::byteswap(ordinal)); }
  // Returns UINT32_MAX, which no reference uses, for any other key.
  static std::uint32_t OrdinalOf(std::string_view key) {
    return key.size() == 4 ? std::byteswap(LoadLittle<std::uint32_t>(key.data())) : UINT32_MAX;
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

// Reads the chunks of one file, and verifies them. Bypasses the cache, which may hold a whole value
// in place of a chunk. Read errors become kCorruption. Not thread-safe.
class ChunkReader {
 public:
  // `file` must outlive the reader.
  explicit ChunkReader(const TableSections& file) : file_(file) {}

  // The results of these two are valid until the next Read.
  Result<StoredBlock> Read(std::uint32_t ordinal, bool reads_ahead = true);
  // The value of the chunk that was last read.
  Result<std::string_view> Expand();

  // Adds the chunk that was last read to another file, as it is stored.
  Result<void> CopyTo(TableWriter& to) const;

 private:
  const TableSections& file_;
  BlockWindow window_;
  std::uint64_t hinted_to_ = 0;
  std::uint32_t ordinal_ = 0;
  table_format::BlockExtent extent_;
  StoredBlock stored_{};
  std::string scratch_;
  const std::string sized_ = std::string(kBlobChunkBytes, '\0');  // CopyBlock needs only a size.
};

}  // namespace firn
