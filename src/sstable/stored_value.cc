// SPDX-License-Identifier: Apache-2.0
//
// The block is allocated at full size, but only its two ends are written. The value's pages in
// between are never touched and use no physical memory.
#include "sstable/stored_value.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "sstable/block_memory.h"
#include "sstable/block_reader.h"

namespace firn {

using block_format::kPaddingBytesMax;
using table_format::BlockExtent;
using table_format::Corrupt;
using table_format::kTrailerBytes;

namespace {

// The maximum offset of the value: the header plus the longest key.
constexpr std::size_t kFrontBytes = std::size_t{65} << 10;
constexpr std::size_t kBackBytes = kPaddingBytesMax + kTrailerBytes;
constexpr std::size_t kValuePieceBytes = std::size_t{256} << 10;
static_assert(kFrontBytes + kBackBytes < kLargeValueBytes);

std::string_view ViewOf(std::span<const char> bytes) { return {bytes.data(), bytes.size()}; }

std::uint64_t OffsetOfValue(const CachedBlock& block) {
  return static_cast<std::uint64_t>(block.block().value(0).data() - block.room().data());
}

Result<void> CheckTrailer(const BlockReader& reader, const BlockExtent& extent, Hasher64& content,
                          std::string_view trailer) {
  const auto codec =
      table_format::CheckTrailer(content, trailer, {reader.table_id(), extent.offset});
  if (!codec) {
    return reader.Locate(extent.offset, codec.error());
  }
  if (*codec != Codec::kNone) {
    return reader.At(extent.offset,
                     Corrupt("block has codec " + std::to_string(static_cast<int>(*codec)) +
                             ", but the index says it is uncompressed"));
  }
  return {};
}

// Checks the block and leaves both of its ends in `room`.
Result<void> CheckInPieces(const BlockReader& reader, const BlockExtent& extent,
                           std::span<char> room) {
  const std::uint64_t back_begin = extent.stored_bytes - kBackBytes;
  Hasher64 content;
  block_memory::Buffer buffer;
  for (std::uint64_t at = 0; at < back_begin;) {
    const std::size_t bytes =
        at == 0 ? kFrontBytes : std::min<std::uint64_t>(kValuePieceBytes, back_begin - at);
    const std::span<char> piece =
        at == 0 ? room.first(bytes) : std::span(buffer.MakeRoom(kValuePieceBytes), bytes);
    reader.WillRead(extent.offset + at + bytes, kValuePieceBytes);
    FIRN_TRY(reader.Read(extent.offset + at, piece));
    content.Add(ViewOf(piece));
    at += bytes;
  }
  const std::span<char> back = room.subspan(back_begin, kBackBytes);
  FIRN_TRY(reader.Read(extent.offset + back_begin, back));
  content.Add(ViewOf(back.first(kPaddingBytesMax)));
  return CheckTrailer(reader, extent, content, ViewOf(back.last(kTrailerBytes)));
}

}  // namespace

Result<BlockWithoutValue> LoadWithoutValue(const BlockReader& reader, const BlockExtent& extent) {
  auto block = CachedBlock::Make(extent.stored_bytes, CachedBlock::Use::kSparse);
  // Only a block that is loaded whole can be replaced with another copy.
  const Result<void> checked = CheckInPieces(reader, extent, block->room());
  if (!checked && checked.error().code != ErrorCode::kCorruption) {
    return checked.error();
  }
  if (checked && block->Parse(extent.raw_bytes) && block->block().count() == 1 &&
      OffsetOfValue(*block) <= kFrontBytes) {
    return BlockWithoutValue{.block = BlockReference(std::move(block)), .has_value = false};
  }
  block = {};
  FIRN_TRY_ASSIGN(BlockReference whole, reader.Load(extent));
  return BlockWithoutValue{.block = std::move(whole), .has_value = true};
}

StoredValue::StoredValue(std::shared_ptr<const void> owner, const BlockReader& reader,
                         const BlockExtent& extent, const CachedBlock& block)
    : owner_(std::move(owner)),
      reader_(reader),
      extent_(extent),
      value_begin_(OffsetOfValue(block)),
      value_end_(value_begin_ + block.block().value(0).size()) {}

Result<void> StoredValue::Read(std::span<char> out) {
  if (next_ == 0) {
    std::string front(value_begin_, '\0');
    FIRN_TRY(ReadNext(front));
  }
  FIRN_TRY(ReadNext(out));
  return next_ == value_end_ ? CheckRest() : Result<void>();
}

Result<void> StoredValue::ReadNext(std::span<char> out) {
  reader_.WillRead(extent_.offset + next_ + out.size(), out.size());
  FIRN_TRY(reader_.Read(extent_.offset + next_, out));
  content_.Add(ViewOf(out));
  next_ += out.size();
  return {};
}

// Reads the padding and verifies the trailer.
Result<void> StoredValue::CheckRest() {
  std::string rest(extent_.stored_bytes - value_end_, '\0');
  FIRN_TRY(reader_.Read(extent_.offset + value_end_, rest));
  const std::size_t padding = rest.size() - kTrailerBytes;
  content_.Add(std::string_view(rest).substr(0, padding));
  Result<void> checked =
      CheckTrailer(reader_, extent_, content_, std::string_view(rest).substr(padding));
  if (!checked) {
    FIRN_TRY(reader_.Load(extent_));  // Too late for this value, but it has the damage handled.
  }
  return checked;
}

}  // namespace firn
