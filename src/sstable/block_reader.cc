// SPDX-License-Identifier: Apache-2.0
#include "sstable/block_reader.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <string>
#include <utility>

#include "base/check.h"
#include "sstable/dense_page.h"
#include "sstable/packed_page.h"
#include "sstable/table_dictionary.h"

namespace firn {

using block_format::kSlackBytes;
using table_format::BlockExtent;
using table_format::Corrupt;
using table_format::kTrailerBytes;

namespace {

// Compressed blocks up to this size are read onto the stack.
constexpr std::size_t kStackBytes = std::size_t{16} << 10;
static_assert(kTrailerBytes + kSlackBytes >= kPageSlackBytes);

// Decompresses and parses the keys, and then the values up to the one that `lookup` finds: half the
// block on average. Returns false if that fails or saves nothing.
bool DecompressFor(const Lookup& lookup, Codec codec, std::string_view content, CachedBlock& out) {
  constexpr std::size_t kFirstBytes = 256;
  const std::span<char> raw = out.room();
  for (std::size_t done = 0, needed = kFirstBytes; done < needed;) {
    // Each step starts over, so the keys must be a small part.
    if (needed > raw.size() / 4 || !DecompressStart(codec, content, raw.first(needed))) {
      return false;
    }
    done = needed;
    needed = Block::BytesToParse({raw.data(), raw.size()}, done);
  }
  if (!out.Parse(raw.size())) {
    return false;
  }
  const Block& block = out.block();
  const std::uint32_t entry = block.Find(lookup.key, lookup.sequence);
  if (entry == block.count()) {
    return entry > 0;
  }
  const std::string_view value = block.value(entry);
  const std::size_t end = static_cast<std::size_t>(value.data() - raw.data()) + value.size();
  return end < raw.size() && DecompressStart(codec, content, raw.first(end));
}

}  // namespace

class BlockReader::CachedDictionary final : public CacheEntry {
 public:
  explicit CachedDictionary(std::unique_ptr<const ZstdDictionary> zstd) : zstd_(std::move(zstd)) {}

  const ZstdDictionary* zstd() const { return zstd_.get(); }
  std::size_t charge() const override { return zstd_->memory_bytes(); }

 private:
  void Destroy() const noexcept override { delete this; }

  const std::unique_ptr<const ZstdDictionary> zstd_;
};

BlockReader::~BlockReader() {
  if (zstd_dictionary_.address() != nullptr) {
    cache_.Remove(std::span(&zstd_dictionary_, 1));
  }
}

Result<RefPointer<const BlockReader::CachedDictionary>> BlockReader::PinZstdDictionary() const {
  if (auto cached = BlockCache::Pin(zstd_dictionary_)) {
    cached->MarkUsed();
    return cached;
  }
  std::string content;
  FIRN_TRY(input_.Read([&](const ReadableFile& file) -> Result<void> {
    counters_.Add(TableCounter::kFileReads);
    counters_.Add(TableCounter::kFileBytesRead, footer_.dictionary.stored_bytes);
    Result<DictionarySection> section = ReadDictionary(file, footer_);
    if (!section) {
      return Locate(footer_.dictionary.offset, section.error());
    }
    content = std::move(section->dictionary.content);
    return {};
  }));
  auto zstd = ZstdDictionary::ForDecoding(content);
  if (!zstd) {
    return At(footer_.dictionary.offset, zstd.error());
  }
  return cache_.Insert(
      zstd_dictionary_,
      RefPointer<const CachedDictionary>::Adopt(new CachedDictionary(*std::move(zstd))),
      BlockCache::kWarm);
}

Result<void> BlockReader::DecompressBlock(const BlockExtent& extent, Codec codec,
                                          std::string_view content, std::span<char> raw) const {
  RefPointer<const CachedDictionary> cached;
  if (codec == Codec::kZstdWithDictionary && phrases_ == nullptr &&
      footer_.dictionary.stored_bytes > 0) {
    FIRN_TRY_ASSIGN(cached, PinZstdDictionary());
  }
  const Result<void> done = Decompress(
      codec, content, raw, {.phrases = phrases_.get(), .zstd = cached ? cached->zstd() : nullptr});
  return done ? done : At(extent.offset, done.error());
}

Result<BlockReference> BlockReader::ExpandPage(const BlockExtent& extent,
                                               const CachedBlock& page) const {
  auto block = CachedBlock::Make(extent.raw_bytes);
  const Result<void> done = page.is_packed_page()
                                ? ExpandPackedPage(page.packed_page(), block->room())
                                : firn::ExpandPage(page.block(), *phrases_, block->room());
  if (!done) {
    return At(extent.offset, done.error());
  }
  block->MarkExpanded();
  return Finish(extent, std::move(block));
}

Error BlockReader::Locate(std::uint64_t offset, const Error& error) const {
  return {error.code, "table " + name() + " @" + std::to_string(offset) + ": " + error.context};
}

Error BlockReader::At(std::uint64_t offset, const Error& error) const {
  Error located = Locate(offset, error);
  if (input_.on_damage && error.code == ErrorCode::kCorruption) {
    input_.on_damage(located);
  }
  return located;
}

Result<void> BlockReader::ReadFrom(const ReadableFile& file, std::uint64_t offset,
                                   std::span<char> out) const {
  FIRN_TRY_ASSIGN(const std::size_t got, file.Read(offset, out));
  if (got != out.size()) [[unlikely]] {
    return Locate(offset, Corrupt("short read: got " + std::to_string(got) + " bytes, expected " +
                                  std::to_string(out.size())));
  }
  return {};
}

Result<void> BlockReader::ReadAgain(std::uint64_t offset, std::span<char> out, const Error& damage,
                                    const std::function<Result<void>()>& check) const {
  return input_.ReadAgain(damage, [&](const ReadableFile& file) -> Result<void> {
    FIRN_TRY(ReadFrom(file, offset, out));
    return check();
  });
}

Result<void> BlockReader::Read(std::uint64_t offset, std::span<char> out) const {
  counters_.Add(TableCounter::kFileReads);
  counters_.Add(TableCounter::kFileBytesRead, out.size());
  if (const Result<void> read = ReadFrom(*input_.file, offset, out); !read) [[unlikely]] {
    return ReadAgain(offset, out, read.error(), [] { return Result<void>(); });
  }
  return {};
}

Result<bool> BlockReader::Read(std::uint64_t offset, std::span<char> out, OnMiss on_miss) const {
  if (on_miss == OnMiss::kWait) {
    FIRN_TRY(Read(offset, out));
    return true;
  }
  if (!input_.file->TryRead(offset, out)) {
    return false;
  }
  counters_.Add(TableCounter::kFileReads);
  counters_.Add(TableCounter::kFileBytesRead, out.size());
  return true;
}

// Needs no state: the block that crosses into a window asks for the next ones.
void BlockReader::ReadAhead(const BlockExtent& extent, bool forward) const {
  constexpr std::uint64_t kWindowBytes = std::uint64_t{128} << 10;
  if (extent.offset / kWindowBytes != extent.end() / kWindowBytes) {
    const std::uint64_t before = std::min(extent.offset, forward ? 0 : 2 * kWindowBytes);
    WillRead(extent.offset - before, extent.stored_bytes + (forward ? 2 * kWindowBytes : before));
  }
}

Result<Codec> BlockReader::CheckBlock(const BlockExtent& extent, std::span<char> stored) const {
  const std::string_view bytes(stored.data(), stored.size());
  auto codec = table_format::CheckTrailer(bytes, table_id(), extent.offset);
  if (!codec) [[unlikely]] {
    FIRN_TRY(ReadAgain(extent.offset, stored, Locate(extent.offset, codec.error()), [&] {
      codec = table_format::CheckTrailer(bytes, table_id(), extent.offset);
      return codec ? Result<void>() : Locate(extent.offset, codec.error());
    }));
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

Result<BlockReference> BlockReader::FinishPage(const BlockExtent& extent, Codec codec,
                                               RefPointer<CachedBlock> page) const {
  const Result<void> parsed =
      codec == Codec::kPackedPage ? page->ParsePackedPage()
      : phrases_ != nullptr ? page->ParsePage(extent.stored_bytes - kTrailerBytes, extent.raw_bytes)
                            : Corrupt("block needs a dictionary that its file lacks");
  return parsed ? Result<BlockReference>(std::move(page)) : At(extent.offset, parsed.error());
}

Result<BlockReference> BlockReader::Load(const BlockExtent& extent, OnMiss on_miss,
                                         Purpose purpose) const {
  if (extent.compressed() && !purpose.keeps_page) {
    std::array<char, kStackBytes + kSlackBytes> on_stack;
    std::unique_ptr<char[]> on_heap;
    char* stored = on_stack.data();
    if (extent.stored_bytes > kStackBytes) {
      on_heap = std::make_unique_for_overwrite<char[]>(extent.stored_bytes + kSlackBytes);
      stored = on_heap.get();
    }
    FIRN_TRY_ASSIGN(const bool is_read,
                    Read(extent.offset, {stored, extent.stored_bytes}, on_miss));
    return is_read ? Unpack(extent, {stored, extent.stored_bytes}, purpose) : BlockReference();
  }
  // The trailer is read along with the block and stays in the buffer.
  auto block = CachedBlock::Make(extent.stored_bytes, purpose.use);
  FIRN_TRY_ASSIGN(const bool is_read, Read(extent.offset, block->room(), on_miss));
  if (!is_read) {
    return BlockReference();
  }
  FIRN_TRY_ASSIGN(const Codec codec, CheckBlock(extent, block->room()));
  if (codec == Codec::kNone) {
    return Finish(extent, std::move(block));
  }
  return IsPage(codec) ? FinishPage(extent, codec, std::move(block))
                       : Decode(extent, {codec, block->room()}, purpose);
}

Result<BlockReference> BlockReader::Unpack(const BlockExtent& extent, std::span<char> stored,
                                           Purpose purpose) const {
  FIRN_TRY_ASSIGN(const Codec codec, CheckBlock(extent, stored));
  if (!IsPage(codec) || !purpose.keeps_page) {
    return Decode(extent, {codec, stored}, purpose);
  }
  auto page = CachedBlock::Make(stored.size(), purpose.use);
  std::ranges::copy(stored, page->room().data());
  return FinishPage(extent, codec, std::move(page));
}

Result<BlockReference> BlockReader::Decode(const BlockExtent& extent, Checked checked,
                                           Purpose purpose) const {
  const auto [codec, stored] = checked;
  const std::string_view content(stored.data(), stored.size() - kTrailerBytes);
  auto block = CachedBlock::Make(extent.raw_bytes, purpose.use);
  if (IsPage(codec)) {
    block->MarkExpanded();
  }
  if (codec == Codec::kNone) {
    content.copy(block->room().data(), content.size());
  } else if (purpose.lookup != nullptr && DecompressFor(*purpose.lookup, codec, content, *block)) {
    return BlockReference(std::move(block));
  } else {
    FIRN_TRY(DecompressBlock(extent, codec, content, block->room()));
  }
  return Finish(extent, std::move(block));
}

Result<std::string_view> BlockReader::Expand(const BlockExtent& extent, std::span<char> stored,
                                             std::string& scratch) const {
  FIRN_TRY_ASSIGN(const Codec codec, CheckBlock(extent, stored));
  const std::string_view content(stored.data(), stored.size() - kTrailerBytes);
  if (codec == Codec::kNone) {
    return content;
  }
  if (scratch.size() < extent.raw_bytes + kSlackBytes) {
    scratch.resize(extent.raw_bytes + kSlackBytes);
  }
  FIRN_TRY(DecompressBlock(extent, codec, content, {scratch.data(), extent.raw_bytes}));
  return std::string_view(scratch.data(), extent.raw_bytes);
}

Result<void> BlockWindow::Fill(const BlockReader& reader, std::uint64_t begin, std::uint64_t end) {
  begin_ = end_ = 0;  // Holds nothing if the read fails.
  const auto bytes = static_cast<std::size_t>(end - begin);
  data_ = bytes_.MakeRoom(bytes + kSlackBytes);
  std::memset(data_ + bytes, 0, kSlackBytes);
  FIRN_TRY(reader.Read(begin, {data_, bytes}));
  begin_ = begin;
  end_ = end;
  return {};
}

}  // namespace firn
