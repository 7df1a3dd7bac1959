// SPDX-License-Identifier: Apache-2.0
#include "sstable/table_compressor.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "sstable/block_sizing.h"
#include "sstable/dense_page.h"
#include "sstable/packed_page.h"

namespace firn {
namespace {

constexpr std::size_t kDenseBlockBytesMax = std::size_t{60} << 10;
static_assert(kDenseBlockBytesMax <= kPageValueBytesMax);
// A smaller sample yields a dictionary that costs more than it saves.
constexpr std::size_t kZstdSampleShare = 8;
constexpr std::uint64_t kBlocksPerMeasurement = 16;
constexpr double kRecentDecay = 7.0 / 8;

bool CanBeDense(Compression compression) {
  return compression == Compression::kDense || compression == Compression::kZstd;
}

}  // namespace

std::size_t DenseValueBytesMax(std::size_t block_bytes) {
  return std::max(block_bytes / 2, std::min(2 * block_bytes, kDenseBlockBytesMax / 2));
}

std::size_t PageRawBytes(std::size_t block_bytes, double ratio) {
  const auto bytes = static_cast<std::size_t>(ratio * static_cast<double>(block_bytes) / 2);
  return std::min(std::max(bytes, block_bytes), kDenseBlockBytesMax);
}

TableCompressor::TableCompressor(std::size_t block_bytes, const CompressionHelp& help,
                                 CompressionQueue::Sink sink)
    : block_bytes_(block_bytes), sink_(std::move(sink)), queue_(help, [this](const auto& block) {
        const bool is_thorough = are_thorough_.front();
        are_thorough_.pop_front();
        return Take(block, is_thorough);
      }) {}

bool TableCompressor::IsDense(Compression compression) const {
  return (compression == Compression::kZstd || WritesPages(compression)) && HasTime();
}

// A miss costs about as much as the stored bytes that it reads. Zstd decodes all of them.
std::size_t TableCompressor::DenseBlockBytes(Compression compression) const {
  const double ratio = recent_.stored > 0 ? recent_.raw / recent_.stored : 4;
  return compression == Compression::kDense
             ? PageRawBytes(block_bytes_, ratio)
             : std::max(PageRawBytes(block_bytes_, ratio / 2), block_bytes_);
}

Result<void> TableCompressor::PushBlock(std::string_view block, Compression compression,
                                        bool is_dense) {
  const bool is_page = WritesPages(compression);
  if (!is_dense || !(is_page || compression == Compression::kZstd)) {
    return PushQuick(block, {}, compression);
  }
  if (CountDenseBlock() && !(is_page && TryMeasureSmallRecords(block))) {
    MeasureQuick(block, block_bytes_, compression);
  }
  return PushDense(block, {},
                   {.compression = compression,
                    .is_thorough = true,
                    .phrases = is_page ? dense_.phrases : nullptr,
                    .may_pack = is_page && dense_.may_pack});
}

Result<void> TableCompressor::PushChunk(std::string_view start, std::string_view chunk,
                                        Compression compression) {
  if (!CanBeDense(compression) || !HasTime()) {
    return PushQuick(start, chunk, compression);
  }
  if (CountDenseBlock()) {
    MeasureQuick(chunk, chunk.size(), compression);
  }
  return PushDense(start, chunk, {.compression = compression, .is_thorough = true});
}

Result<void> TableCompressor::PushQuick(std::string_view start, std::string_view rest,
                                        Compression compression) {
  FIRN_TRY(ReleaseHeld());
  was_hurried_ = was_hurried_ || CanBeDense(compression);
  are_thorough_.push_back(false);
  return queue_.Push(start, rest, {.compression = compression});
}

Result<void> TableCompressor::PushDense(std::string_view start, std::string_view rest,
                                        Recipe recipe) {
  const bool is_zstd = recipe.compression == Compression::kZstd;
  if (is_zstd && !is_zstd_trained_ && dense_.phrases == nullptr) {
    held_.append(start).append(rest);
    held_sizes_.push_back(start.size() + rest.size());
    return held_.size() >= dense_.zstd_sample_bytes ? ReleaseHeld() : Result<void>();
  }
  FIRN_TRY(ReleaseHeld());
  recipe.zstd = is_zstd ? zstd_ : nullptr;
  are_thorough_.push_back(true);
  return queue_.Push(start, rest, std::move(recipe));
}

Result<void> TableCompressor::ReleaseHeld() {
  if (held_.empty()) {
    return {};
  }
  const block_memory::String blocks = std::exchange(held_, {});
  const std::vector<std::size_t> sizes = std::exchange(held_sizes_, {});
  if (blocks.size() >= dense_.zstd_sample_bytes / kZstdSampleShare) {
    zstd_ = ZstdDictionary::Train(blocks, sizes);
    is_zstd_trained_ = true;
  }
  std::string_view rest = blocks;
  for (const std::size_t bytes : sizes) {
    are_thorough_.push_back(true);
    FIRN_TRY(queue_.Push(rest.substr(0, bytes), {},
                         {.compression = Compression::kZstd, .is_thorough = true, .zstd = zstd_}));
    rest.remove_prefix(bytes);
  }
  return {};
}

Result<void> TableCompressor::Drain() {
  FIRN_TRY(ReleaseHeld());
  return queue_.Drain();
}

// Returns whether the block is to be measured. The columns of small records have widths that vary
// with the size of their block, so the first block alone would mislead in a small table.
bool TableCompressor::CountDenseBlock() {
  const std::uint64_t number = dense_blocks_++;
  return number % kBlocksPerMeasurement == 0 ||
         (has_packed_pages_ && number < kBlocksPerMeasurement);
}

void TableCompressor::MeasureQuick(std::string_view raw, std::size_t sampled_bytes,
                                   Compression compression) {
  const std::string_view sample = raw.substr(0, sampled_bytes);
  std::string out(sample.size(), '\0');
  const std::size_t used = Compressor().Compress(sample, out, {.compression = compression}).bytes;
  const std::size_t stored = used > 0 ? used * raw.size() / sample.size() : raw.size();
  quick_.raw += static_cast<double>(raw.size());
  quick_.stored += static_cast<double>(stored);
}

bool TableCompressor::TryMeasureSmallRecords(std::string_view raw) {
  const std::string padded = std::string(raw).append(block_format::kSlackBytes, '\0');
  const Block block = Block::ParseKeys({padded.data(), raw.size()}).value();
  if (!HasSmallRecords(block)) {
    return false;
  }
  quick_.raw += static_cast<double>(raw.size());
  quick_.stored += static_cast<double>(QuickBytesOf(block, block_bytes_));
  return true;
}

Result<void> TableCompressor::Take(const StoredBlock& block, bool is_thorough) {
  if (is_thorough) {
    const auto stored = static_cast<double>(block.content.size());
    all_ = {all_.raw + block.raw_bytes, all_.stored + stored};
    // A read takes all of a block that has fallen back to the quick codec. The next blocks thus
    // have the normal size, and the larger this one was, the later they grow again.
    const auto raw = static_cast<double>(block.raw_bytes);
    recent_ = block.codec == Codec::kLz4 || block.codec == Codec::kNone
                  ? Ratio{raw, raw}
                  : Ratio{recent_.raw * kRecentDecay + raw, recent_.stored * kRecentDecay + stored};
  }
  uses_zstd_ = uses_zstd_ || block.codec == Codec::kZstdWithDictionary;
  has_packed_pages_ = has_packed_pages_ || block.codec == Codec::kPackedPage;
  if (block.codec == Codec::kDensePage) {
    if (used_phrases_ == nullptr) {
      used_phrases_ = std::make_unique<PhraseSet>();
    }
    NoteUsedPhrases(block.content, *used_phrases_);
  }
  return sink_(block);
}

void TableCompressor::NoteCopied(std::size_t stored_bytes) {
  was_hurried_ = true;
  copied_saved_bytes_ += dense_.saved_per_copied_byte * static_cast<double>(stored_bytes);
}

std::uint64_t TableCompressor::saved_bytes() const {
  const double quick_bytes = all_.raw * quick_.stored / std::max(quick_.raw, 1.0);
  return static_cast<std::uint64_t>(copied_saved_bytes_ + std::max(0.0, quick_bytes - all_.stored));
}

std::optional<TableDictionary> TableCompressor::dictionary() const {
  if (used_phrases_ != nullptr) {
    return TableDictionary{DictionaryKind::kPhrases,
                           dense_.phrases->table().Only(*used_phrases_).Encode()};
  }
  if (uses_zstd_) {
    return TableDictionary{DictionaryKind::kZstd, std::string(zstd_->content())};
  }
  return std::nullopt;
}

DenseProperties TableCompressor::properties() const {
  const PhraseTable* const phrases = used_phrases_ != nullptr ? &dense_.phrases->table() : nullptr;
  return {
      .saved_bytes = saved_bytes(),
      .phrases_id = phrases != nullptr ? phrases->id() : 0,
      .phrases_memory_bytes = phrases != nullptr ? phrases->memory_bytes() : 0,
      .has_dictionary = phrases != nullptr || uses_zstd_,
      .is_settled = !is_incomplete_ && (dense_.is_settled || (dense_blocks_ > 0 && !was_hurried_)),
      .has_packed_pages = has_packed_pages_};
}

}  // namespace firn
