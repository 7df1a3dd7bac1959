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
constexpr std::uint64_t kChunkReadaheadBytes = std::uint64_t{1} << 20;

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

Result<StoredBlock> ChunkReader::Read(std::uint32_t ordinal, bool reads_ahead) {
  const BlockReader& reader = file_.source->reader;
  ordinal_ = ordinal;
  FIRN_TRY_ASSIGN(extent_, FindChunk(file_, ordinal));
  if (reads_ahead && extent_.end() + kChunkReadaheadBytes / 2 > hinted_to_) {
    reader.WillRead(extent_.offset, kChunkReadaheadBytes);
    hinted_to_ = extent_.offset + kChunkReadaheadBytes;
  }
  if (Result<void> read = window_.Fill(reader, extent_.offset, extent_.end()); !read) {
    return IndicatesDamage(read.error()) ? table_format::Corrupt(read.error().context)
                                         : read.error();
  }
  const std::span<char> stored = window_.Stored(extent_);
  FIRN_TRY_ASSIGN(const Codec codec, reader.CheckBlock(extent_, stored));
  stored_ = {.content = {stored.data(), stored.size() - table_format::kTrailerBytes},
             .codec = codec,
             .raw_bytes = extent_.raw_bytes};
  return stored_;
}

Result<std::string_view> ChunkReader::Expand() {
  const Result<std::string_view> block =
      file_.source->reader.Expand(extent_, window_.Stored(extent_), scratch_);
  if (!block) {
    return IndicatesDamage(block.error()) ? table_format::Corrupt(block.error().context)
                                          : block.error();
  }
  return block->substr(kChunkOverheadBytes);
}

Result<void> ChunkReader::CopyTo(TableWriter& to) const {
  FIRN_CHECK(!NeedsDictionary(stored_.codec));
  return to.CopyBlock(
      ChunkKey(ordinal_).EntryFor({sized_.data(), extent_.raw_bytes - kChunkOverheadBytes}),
      stored_);
}

}  // namespace firn
