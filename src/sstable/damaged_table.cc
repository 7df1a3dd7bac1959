// SPDX-License-Identifier: Apache-2.0
#include "sstable/damaged_table.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "sstable/phrase_table.h"
#include "sstable/table_dictionary.h"

namespace firn {

using block_format::kBlockBytesMax;
using block_format::kSlackBytes;
using table_format::BlockExtent;
using table_format::Corrupt;
using table_format::kFooterBytes;
using table_format::kIndexValueBytes;
using table_format::kTrailerBytes;

Result<std::unique_ptr<DamagedTable>> DamagedTable::Open(FileSystem& files, const std::string& path,
                                                         std::uint64_t readahead_bytes) {
  FIRN_TRY_ASSIGN(std::unique_ptr<ReadableFile> file, files.OpenReadable(path));
  FIRN_TRY_ASSIGN(std::unique_ptr<DamagedTable> table, Open(std::move(file)));
  table->readahead_bytes_ = readahead_bytes;
  return table;
}

Result<std::unique_ptr<DamagedTable>> DamagedTable::Open(std::shared_ptr<const ReadableFile> file) {
  std::unique_ptr<DamagedTable> table(new DamagedTable);
  table->file_ = std::move(file);
  FIRN_TRY_ASSIGN(table->file_bytes_, table->file_->Size());
  if (table->file_bytes_ < kFooterBytes) {
    return Corrupt("file is truncated to " + std::to_string(table->file_bytes_) + " bytes");
  }
  const std::uint64_t footer_at = table->file_bytes_ - kFooterBytes;
  FIRN_TRY_ASSIGN(const std::string_view footer, table->ReadBytes(footer_at, kFooterBytes));
  FIRN_TRY_ASSIGN(table->footer_, table_format::ParseFooter(footer, footer_at));
  const Result<std::string_view> section = table->ReadSection(table->footer_.properties);
  table->description_ = section ? table_format::ParseDescription(*section) : section.error();
  if (table->description_) {
    table->description_->properties.file_bytes = table->file_bytes_;
  } else if (table->description_.error().code != ErrorCode::kCorruption) {
    return table->description_.error();
  }
  if (Result<void> opened = table->OpenDictionary(); !opened) {
    if (opened.error().code != ErrorCode::kCorruption) {
      return std::move(opened).error();
    }
    table->dictionary_check_ = std::move(opened);
  }
  return table;
}

Result<void> DamagedTable::OpenDictionary() {
  if (footer_.dictionary.stored_bytes == 0) {
    return {};
  }
  FIRN_TRY_ASSIGN(const DictionarySection section, ReadDictionary(*file_, footer_));
  dictionary_check_ = section.damage ? *section.damage : Result<void>();
  if (section.dictionary.kind == DictionaryKind::kZstd) {
    FIRN_TRY_ASSIGN(zstd_, ZstdDictionary::ForDecoding(section.dictionary.content));
    return {};
  }
  FIRN_TRY_ASSIGN(const PhraseList phrases, PhraseList::Parse(section.dictionary.content));
  phrases_ = std::make_shared<const PhraseTable>(phrases);
  return {};
}

Result<std::string_view> DamagedTable::ReadBytes(std::uint64_t offset, std::uint64_t length) {
  if (offset > file_bytes_ || length > file_bytes_ - offset) {
    return Corrupt("unexpected end of file");
  }
  if (offset < window_at_ || offset + length + kSlackBytes > window_at_ + window_.size()) {
    const std::size_t bytes = std::clamp(readahead_bytes_, length, file_bytes_ - offset);
    window_.assign(bytes + kSlackBytes, '\0');  // A short read fails the checksum.
    window_at_ = offset;
    if (const auto read = file_->Read(offset, {window_.data(), bytes}); !read) {
      window_.clear();
      return read_error_.emplace(read.error());
    }
    if (readahead_bytes_ > 0) {
      file_->WillRead(offset + bytes, readahead_bytes_);
    }
  }
  return std::string_view(window_).substr(offset - window_at_, length);
}

Result<std::string_view> DamagedTable::ReadSection(const table_format::Extent& extent) {
  FIRN_TRY_ASSIGN(const std::string_view stored, ReadBytes(extent.offset, extent.stored_bytes));
  FIRN_TRY(table_format::CheckTrailer(stored, footer_.table_id, extent.offset));
  return stored.substr(0, stored.size() - kTrailerBytes);
}

Result<std::string_view> DamagedTable::ReadUncompressed(const BlockExtent& extent) {
  FIRN_TRY_ASSIGN(const std::string_view stored, ReadBytes(extent.offset, extent.stored_bytes));
  FIRN_TRY_ASSIGN(const Codec codec,
                  table_format::CheckTrailer(stored, footer_.table_id, extent.offset));
  std::string_view raw = stored.substr(0, stored.size() - kTrailerBytes);
  if (codec != Codec::kNone) {
    if (extent.raw_bytes > kBlockBytesMax) {
      return Corrupt("block size " + std::to_string(extent.raw_bytes) + " exceeds the maximum");
    }
    if (NeedsDictionary(codec) && phrases_ == nullptr && zstd_ == nullptr) {
      FIRN_TRY(dictionary_check_);
    }
    decompressed_.resize(extent.raw_bytes + kSlackBytes);
    FIRN_TRY(Decompress(codec, raw, {decompressed_.data(), extent.raw_bytes},
                        {phrases_.get(), zstd_.get()}));
    raw = {decompressed_.data(), extent.raw_bytes};
  }
  return raw;
}

Result<Block> DamagedTable::ReadBlock(const BlockExtent& extent) {
  FIRN_TRY_ASSIGN(const std::string_view raw, ReadUncompressed(extent));
  FIRN_TRY_ASSIGN(const Block block, Block::Parse(raw));
  return block.count() == 0 ? Corrupt("block is empty") : Result<Block>(block);
}

// Reads the extents backward: they are the last column of the index, which ends where the
// properties begin. Blocks are contiguous, so each extent validates the previous one. One that does
// not fit is damaged, and is reconstructed from its neighbours. Two in a row end the search.
Result<void> DamagedTable::StartScan() {
  if (description_ && description_->properties.block_count == 0) {
    return {};
  }
  constexpr std::uint64_t kBatchBytes = 4096 * kIndexValueBytes;
  std::uint64_t at =
      std::max<std::uint64_t>(footer_.properties.offset, kTrailerBytes) - kTrailerBytes;
  std::uint64_t begin = description_ ? description_->filter.offset : 0;  // 0 if unknown.
  std::optional<BlockExtent> damaged;
  const auto reconstruct = [&](std::uint64_t offset) {
    if (damaged && begin != 0) {
      unread_.push_back({offset, static_cast<std::uint32_t>(begin - offset), damaged->raw_bytes});
    }
    damaged.reset();
  };
  while (at >= kIndexValueBytes && (unread_.empty() || begin != 0)) {
    if (at - kIndexValueBytes < window_at_) {
      FIRN_TRY(ReadBytes(at - std::min(at, kBatchBytes), std::min(at, kBatchBytes)));
    }
    at -= kIndexValueBytes;
    FIRN_TRY_ASSIGN(const std::string_view value, ReadBytes(at, kIndexValueBytes));
    const BlockExtent extent = BlockExtent::Load(value.data());
    const bool fits = begin == 0 || (damaged ? extent.end() < begin : extent.end() == begin);
    if (fits && extent.offset < at && extent.stored_bytes > kTrailerBytes) {
      reconstruct(extent.end());
      unread_.push_back(extent);
      begin = extent.offset;
    } else if (damaged) {
      break;
    } else {
      damaged = extent;
    }
  }
  reconstruct(0);  // Either the first block, or a gap that covers all blocks not located.
  if (unread_.empty() || unread_.back().offset != 0) {
    return Corrupt("index is too damaged to locate the blocks");
  }
  return EnterNextBlock();
}

Result<void> DamagedTable::EnterNextBlock() {
  position_ = 0;
  block_ = {};
  for (bool in_gap = false; !unread_.empty(); in_gap = true) {
    const BlockExtent extent = unread_.back();
    unread_.pop_back();
    const Result<Block> block = ReadBlock(extent);
    if (block) {
      block_ = *block;
      entry_ = block_.EntryAt(0, key_);
      if (in_gap) {
        gaps_.back().before = key_;
      }
      return {};
    }
    if (block.error().code != ErrorCode::kCorruption) {
      return block.error();
    }
    if (!in_gap) {
      gaps_.push_back(
          {.offset = extent.offset, .reason = block.error().context, .after = key_, .before = {}});
    }
    gaps_.back().end = extent.end();
  }
  return {};
}

Result<void> DamagedTable::Next() {
  if (++position_ == block_.count()) {
    return EnterNextBlock();
  }
  entry_ = block_.EntryAt(position_, key_);
  return {};
}

}  // namespace firn
