// SPDX-License-Identifier: Apache-2.0
#include "sstable/blob_file.h"

#include <string>
#include <utility>

#include "base/check.h"
#include "format/blob_reference.h"
#include "sstable/block_builder.h"
#include "sstable/block_format.h"

namespace firn {

namespace {

// The block of a chunk has only a header and the key before it.
constexpr std::size_t kChunkOverheadBytes = block_format::kHeaderBytes + sizeof(std::uint32_t);
constexpr std::uint64_t kCopiedBytesBetweenPauses = std::uint64_t{1} << 20;

// The result is valid until the window is filled again.
Result<std::span<char>> ReadStoredChunk(const BlockReader& reader,
                                        const table_format::BlockExtent& extent,
                                        BlockWindow& window) {
  if (Result<void> read = window.Fill(reader, extent.offset, extent.end()); !read) {
    return IndicatesDamage(read.error()) ? table_format::Corrupt(read.error().context)
                                         : read.error();
  }
  return window.Stored(extent);
}

}  // namespace

RefPointer<CachedBlock> MakeValueBlock(const ChunkKey& key, std::size_t bytes) {
  RefPointer<CachedBlock> block = CachedBlock::Make(kChunkOverheadBytes + bytes);
  BlockBuilder builder;
  builder.AddWithoutValue(key.EntryFor({block->room().last(bytes).data(), bytes}));
  std::string start;
  builder.Finish(start);
  FIRN_CHECK(start.size() == kChunkOverheadBytes, start.size());
  start.copy(block->room().data(), start.size());
  block->Parse(block->room().size()).value();
  return block;
}

Result<table_format::BlockExtent> FindChunk(const TableSections& file, std::uint32_t ordinal) {
  const ChunkKey key(ordinal);
  const std::uint32_t block = file.index.Find(key.view(), kSequenceMax);
  if (block < file.index.block_count() &&
      file.index.separators().CompareKey(block, key.view()) == 0) {
    const table_format::BlockExtent extent = file.index.extent(block);
    if (extent.raw_bytes > kChunkOverheadBytes &&
        extent.raw_bytes <= kChunkOverheadBytes + kBlobChunkBytes) {
      return extent;
    }
  }
  return file.source->reader.At(file.source->description.index.offset,
                                table_format::Corrupt("lacks chunk " + std::to_string(ordinal) +
                                                      ", which a table references"));
}

Result<std::string> ReadChunk(const TableSections& file, std::uint32_t ordinal) {
  const BlockReader& reader = file.source->reader;
  FIRN_TRY_ASSIGN(const table_format::BlockExtent extent, FindChunk(file, ordinal));
  BlockWindow window;
  FIRN_TRY_ASSIGN(const std::span<char> stored, ReadStoredChunk(reader, extent, window));
  std::string scratch;
  FIRN_TRY_ASSIGN(const std::string_view block, reader.Expand(extent, stored, scratch));
  return std::string(block.substr(kChunkOverheadBytes));
}

Result<void> CopyChunks(const TableSections& from, std::span<const std::uint32_t> ordinals,
                        TableWriter& to, const std::function<Result<void>()>& pause) {
  const BlockReader& reader = from.source->reader;
  const std::string sized(kBlobChunkBytes, '\0');  // CopyBlock needs only a value's size.
  BlockWindow window;
  std::uint64_t hinted_to = 0;
  std::uint64_t unpaused = 0;
  for (const std::uint32_t ordinal : ordinals) {
    FIRN_TRY_ASSIGN(const table_format::BlockExtent extent, FindChunk(from, ordinal));
    if (extent.end() + kCopiedBytesBetweenPauses / 2 > hinted_to) {
      reader.WillRead(extent.offset, kCopiedBytesBetweenPauses);
      hinted_to = extent.offset + kCopiedBytesBetweenPauses;
    }
    FIRN_TRY_ASSIGN(const std::span<char> stored, ReadStoredChunk(reader, extent, window));
    FIRN_TRY_ASSIGN(const Codec codec, reader.CheckBlock(extent, stored));
    const std::string_view chunk(sized.data(), extent.raw_bytes - kChunkOverheadBytes);
    FIRN_TRY(to.CopyBlock(ChunkKey(ordinal).EntryFor(chunk),
                          {.content = {stored.data(), stored.size() - table_format::kTrailerBytes},
                           .codec = codec,
                           .raw_bytes = extent.raw_bytes}));
    if (unpaused += extent.stored_bytes; unpaused >= kCopiedBytesBetweenPauses) {
      unpaused = 0;
      FIRN_TRY(pause());
    }
  }
  return {};
}

}  // namespace firn
