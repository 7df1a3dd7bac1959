// SPDX-License-Identifier: Apache-2.0
#include "sstable/block_reader.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <string>
#include <utility>

#include "base/check.h"
#include "sstable/block_memory.h"

namespace firn {

// --- Block reader.

using block_format::kSlackBytes;
using table_format::BlockExtent;
using table_format::Corrupt;
using table_format::kTrailerBytes;

namespace {

// Compressed blocks up to this size are read onto the stack.
constexpr std::size_t kStackBytes = std::size_t{16} << 10;

}  // namespace

Error BlockReader::At(std::uint64_t offset, const Error& error) const {
  Error located{error.code,
                "table " + name_ + " @" + std::to_string(offset) + ": " + error.context};
  if (on_damage_ && error.code == ErrorCode::kCorruption) {
    on_damage_(located);
  }
  return located;
}

Result<void> BlockReader::Read(std::uint64_t offset, std::span<char> out) const {
  counters_.Add(TableCounter::kFileReads);
  counters_.Add(TableCounter::kFileBytesRead, out.size());
  Result<std::size_t> got = file_->Read(offset, out);
  if (!got) [[unlikely]] {
    if (on_damage_ && IndicatesDamage(got.error())) {
      if (const auto again = file_->Read(offset, out); !again && IndicatesDamage(again.error())) {
        on_damage_(again.error());
      }
    }
    return std::move(got).error();
  }
  if (*got != out.size()) {
    return At(offset, Corrupt("short read: got " + std::to_string(*got) + " bytes, expected " +
                              std::to_string(out.size())));
  }
  return {};
}

Result<Codec> BlockReader::CheckBlock(const BlockExtent& extent, std::string_view stored) const {
  auto codec = table_format::CheckTrailer(stored, table_id_, extent.offset);
  if (!codec) {
    return At(extent.offset, codec.error());
  }
  if ((*codec != Codec::kNone) != extent.compressed()) {
    return At(extent.offset, Corrupt("block has codec " + std::to_string(static_cast<int>(*codec)) +
                                     " and " + std::to_string(stored.size() - kTrailerBytes) +
                                     " bytes, expected " + std::to_string(extent.raw_bytes)));
  }
  return codec;
}

Result<BlockReference> BlockReader::Finish(const BlockExtent& extent,
                                           RefPointer<CachedBlock> block) const {
  if (auto parsed = block->Parse(extent.raw_bytes); !parsed) {
    return At(extent.offset, parsed.error());
  }
  if (block->block().count() == 0) {
    return At(extent.offset, Corrupt("block is empty"));
  }
  return BlockReference(std::move(block));
}

Result<BlockReference> BlockReader::Load(const BlockExtent& extent) const {
  if (extent.compressed()) {
    std::array<char, kStackBytes> on_stack;
    std::unique_ptr<char[]> on_heap;
    char* stored = on_stack.data();
    if (extent.stored_bytes > kStackBytes) {
      on_heap = std::make_unique_for_overwrite<char[]>(extent.stored_bytes);
      stored = on_heap.get();
    }
    FIRN_TRY(Read(extent.offset, {stored, extent.stored_bytes}));
    return Unpack(extent, {stored, extent.stored_bytes});
  }
  // The trailer is read along with the block and stays in the buffer.
  auto block = CachedBlock::Make(extent.stored_bytes);
  FIRN_TRY(Read(extent.offset, block->room()));
  FIRN_TRY(CheckBlock(extent, {block->room().data(), extent.stored_bytes}));
  return Finish(extent, std::move(block));
}

Result<BlockReference> BlockReader::Unpack(const BlockExtent& extent,
                                           std::string_view stored) const {
  FIRN_TRY_ASSIGN(const Codec codec, CheckBlock(extent, stored));
  auto block = CachedBlock::Make(extent.raw_bytes);
  const std::string_view content = stored.substr(0, stored.size() - kTrailerBytes);
  if (codec == Codec::kNone) {
    content.copy(block->room().data(), content.size());
  } else if (auto done = Decompress(codec, content, block->room()); !done) {
    return At(extent.offset, done.error());
  }
  return Finish(extent, std::move(block));
}

Result<std::string_view> BlockReader::Expand(const BlockExtent& extent, std::string_view stored,
                                             std::string& scratch) const {
  FIRN_TRY_ASSIGN(const Codec codec, CheckBlock(extent, stored));
  const std::string_view content = stored.substr(0, stored.size() - kTrailerBytes);
  if (codec == Codec::kNone) {
    return content;
  }
  if (scratch.size() < extent.raw_bytes + kSlackBytes) {
    scratch.resize(extent.raw_bytes + kSlackBytes);
  }
  if (auto done = Decompress(codec, content, {scratch.data(), extent.raw_bytes}); !done) {
    return At(extent.offset, done.error());
  }
  return std::string_view(scratch.data(), extent.raw_bytes);
}

Result<void> BlockWindow::Fill(const BlockReader& reader, std::uint64_t begin, std::uint64_t end) {
  begin_ = end_ = 0;  // Holds nothing if the read fails.
  const auto bytes = static_cast<std::size_t>(end - begin);
  char* const place = bytes_.MakeRoom(bytes + kSlackBytes);
  std::memset(place + bytes, 0, kSlackBytes);
  FIRN_TRY(reader.Read(begin, {place, bytes}));
  begin_ = begin;
  end_ = end;
  return {};
}

// --- Large values.
//
// The block is allocated at full size, but only its two ends are written. The value's pages in
// between are never touched and use no physical memory.

using block_format::kPaddingBytesMax;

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
    return reader.At(extent.offset, codec.error());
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
  auto block = CachedBlock::Make(extent.stored_bytes);
  FIRN_TRY(CheckInPieces(reader, extent, block->room()));
  if (block->Parse(extent.raw_bytes) && block->block().count() == 1 &&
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
  return CheckTrailer(reader_, extent_, content_, std::string_view(rest).substr(padding));
}

}  // namespace firn
