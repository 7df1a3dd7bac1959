// SPDX-License-Identifier: Apache-2.0
#include "sstable/table_writer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "base/key_head.h"
#include "base/page.h"
#include "format/operand.h"
#include "sstable/bloom_filter.h"
#include "sstable/table_format.h"

namespace firn {

using table_format::BlockExtent;
using table_format::Extent;
using table_format::kTrailerBytes;

namespace {

constexpr std::size_t kAppendBytes = std::size_t{256} << 10;
// At most this part of a block is spent on padding.
constexpr std::size_t kPaddingShare = 16;
static_assert(kPageBytes - 1 <= block_format::kPaddingBytesMax);

}  // namespace

Result<std::unique_ptr<TableWriter>> TableWriter::Create(TableWriterOptions options) {
  FIRN_TRY_ASSIGN(auto file, options.files.CreateAppendable(options.path));
  return std::unique_ptr<TableWriter>(new TableWriter(std::move(options), std::move(file)));
}

TableWriter::TableWriter(TableWriterOptions options, std::unique_ptr<AppendableFile> file)
    : options_(std::move(options)),
      file_(options_.files, options_.path, std::move(file)),
      expiries_(options_.now),
      last_shrank_(options_.compression != Compression::kNone) {
  buffer_.reserve(kAppendBytes + 4 * options_.block_bytes);
  if (options_.bloom_bits_per_key != 0) {
    hashes_.reserve(options_.expected_entries);
  }
}

bool TableWriter::CheckOrder(const Entry& entry) const {
  const bool first = properties_.entry_count == 0;
  const int order = first ? -1 : std::string_view(last_key_).compare(entry.key);
  FIRN_CHECK(order < 0 || (order == 0 && entry.sequence < last_sequence_), last_sequence_,
             entry.sequence);
  FIRN_CHECK(IsTableKind(entry.kind) && entry.sequence <= kSequenceMax, entry.sequence);
  return order != 0;
}

Result<void> TableWriter::Add(const Entry& entry) {
  if (entry.value.size() >= kLargeValueBytes) [[unlikely]] {
    return AddLarge(entry, std::make_unique<OwnedValue>(std::string(entry.value)));
  }
  const bool new_key = CheckOrder(entry);
  FIRN_TRY(blobs_.Add(entry));
  if (block_.empty()) [[unlikely]] {
    BeginBlock(entry.key);
  }
  const bool stands_alone =
      entry.value.size() > options_.block_bytes / 2 &&
      (dense_block_bytes_ == 0 || entry.value.size() > DenseValueBytesMax(options_.block_bytes));
  const bool shares = !stands_alone && !last_stands_alone_;
  if (!block_.TryAdd(entry, shares ? RoomForBlock() : 0) && !TryAvoidLongSeparator(entry)) {
    FIRN_TRY(FinishBlock(entry));
    BeginBlock(entry.key);
    block_.Add(entry);
  }
  last_stands_alone_ = stands_alone;
  if (HasExpiry(entry.kind)) {
    if (options_.expiry_applied_to.count() == 0 ||
        !IsExpired(entry.value, options_.expiry_applied_to)) {
      ++expiring_count_;
      last_expiry_ =
          std::max(last_expiry_, static_cast<std::uint64_t>(ExpiryOf(entry.value).count()));
      expiries_.Add(ExpiryOf(entry.value),
                    entry.key.size() + entry.value.size() + SeparatedBytes(entry));
    }
  } else if (entry.kind == Kind::kMerge) {
    holds_operands_ = holds_operands_ || HasTimes(entry.value);
  }
  Count(entry, new_key);
  return {};
}

Result<void> TableWriter::AddLarge(const Entry& entry, std::unique_ptr<ValueSource> value) {
  FIRN_CHECK(entry.value.size() > options_.block_bytes / 2, entry.value.size());
  const bool new_key = CheckOrder(entry);
  if (!block_.empty()) {
    FIRN_TRY(FinishBlock(entry));
  }
  block_.AddWithoutValue(entry);
  large_value_ = std::move(value);
  large_value_bytes_ = entry.value.size();
  large_value_expires_ = entry.kind == Kind::kPutWithExpiry;
  holds_operands_ = holds_operands_ || entry.kind == Kind::kMerge;  // It may be timestamped.
  last_stands_alone_ = true;
  Count(entry, new_key);
  return {};
}

// Adds the entry to a full block that is still too small for the separator that would end it.
bool TableWriter::TryAvoidLongSeparator(const Entry& entry) {
  const std::size_t room = BytesWorthSeparator(CommonPrefix(last_key_, entry.key));
  return room > 0 && large_value_ == nullptr && block_.TryAdd(entry, room);
}

Result<void> TableWriter::AddBlock(const Entry& entry, Compression compression) {
  Count(entry, CheckOrder(entry));
  block_.AddWithoutValue(entry);
  return StoreBlock({last_key_, last_sequence_, std::nullopt, true}, compression, entry.value);
}

Result<void> TableWriter::CopyBlock(const Entry& entry, const StoredBlock& block) {
  FIRN_TRY(compressor_.Drain());
  compressor_.NoteCopied(block.content.size());
  Count(entry, CheckOrder(entry));
  queued_ends_.push_back({last_key_, last_sequence_, std::nullopt, true});
  return TakeCompressed(block);
}

void TableWriter::BeginBlock(std::string_view key) {
  const Compression compression = CompressionFor(key);
  dense_block_bytes_ =
      compressor_.IsDense(compression) ? compressor_.DenseBlockBytes(compression) : 0;
}

// Ends uncompressed blocks on a page boundary, so that reads touch as few pages as possible.
std::size_t TableWriter::RoomForBlock() const {
  if (dense_block_bytes_ > 0 && last_shrank_) {
    return dense_block_bytes_;
  }
  const std::uint64_t aim = offset() + options_.block_bytes;
  const std::uint64_t page_end = (aim + kPageBytes / 2) / kPageBytes * kPageBytes;
  const std::uint64_t distance = page_end > aim ? page_end - aim : aim - page_end;
  const bool aligns = !last_shrank_ && distance <= options_.block_bytes / 4;
  return static_cast<std::size_t>((aligns ? page_end : aim) - offset()) - kTrailerBytes;
}

void TableWriter::Count(const Entry& entry, bool new_key) {
  if (properties_.entry_count++ == 0) {
    properties_.smallest_key = entry.key;
    properties_.smallest_sequence = entry.sequence;
  }
  if (options_.stores_sample) {
    sampler_.Add(entry, new_key);
    disk_sampler_.Add(entry, new_key);
  }
  properties_.tombstone_count += entry.kind == Kind::kDelete ? 1 : 0;
  properties_.key_bytes += entry.key.size();
  properties_.value_bytes += entry.value.size();
  properties_.smallest_sequence = std::min(properties_.smallest_sequence, entry.sequence);
  properties_.largest_sequence = std::max(properties_.largest_sequence, entry.sequence);
  if (new_key) {
    last_key_.assign(entry.key);
    if (options_.bloom_bits_per_key != 0) {
      hashes_.push_back(Hash64(entry.key));
    }
  }
  last_sequence_ = entry.sequence;
}

Result<void> TableWriter::FinishBlock(const Entry& next) {
  const bool splits_key = next.key == last_key_;
  if (splits_key) {
    block_.MarkMultiVersion();
  }
  FIRN_TRY(StoreBlock({last_key_, last_sequence_, std::string(next.key), last_stands_alone_},
                      CompressionFor(last_key_)));
  if (splits_key) {
    block_.MarkMultiVersion();  // The next block, which was started by StoreBlock.
  }
  return {};
}

Result<void> TableWriter::StoreBlock(BlockEnd end, Compression compression,
                                     std::string_view value) {
  if (large_value_ == nullptr && compression != Compression::kNone) {
    raw_.clear();
    block_.Finish(raw_);
    const bool needs_offset = !last_shrank_ && !end.stands_alone;  // See RoomForBlock.
    queued_ends_.push_back(std::move(end));
    FIRN_TRY(value.empty() ? compressor_.PushBlock(raw_, compression, dense_block_bytes_ > 0)
                           : compressor_.PushChunk(raw_, value, compression));
    return needs_offset ? compressor_.Drain() : Result<void>();
  }
  FIRN_TRY(compressor_.Drain());
  if (large_value_ != nullptr) {
    return StoreLargeValue(end);
  }
  FIRN_TRY(MakeRoom(block_.estimated_bytes()));
  const std::size_t start = buffer_.size();
  block_.Finish(buffer_);
  buffer_.append(value);
  return EndBlock(end, start, Codec::kNone, 0);
}

Result<void> TableWriter::TakeCompressed(const StoredBlock& block) {
  const BlockEnd end = std::move(queued_ends_.front());
  queued_ends_.pop_front();
  last_shrank_ = end.stands_alone ? last_shrank_ : block.codec != Codec::kNone;
  FIRN_TRY(MakeRoom(block.content.size()));
  const std::size_t start = buffer_.size();
  buffer_.append(block.content);
  return EndBlock(end, start, block.codec, block.raw_bytes);
}

// Keeps one value from doubling the buffer.
Result<void> TableWriter::MakeRoom(std::size_t bytes) {
  return buffer_.size() + bytes + kPageBytes > buffer_.capacity() ? FlushBuffer() : Result<void>();
}

// The block is in the buffer from `start` on. An uncompressed one is padded to the page boundary if
// the gap is small.
Result<void> TableWriter::EndBlock(const BlockEnd& end, std::size_t start, Codec codec,
                                   std::size_t raw_bytes) {
  if (codec == Codec::kNone) {
    const std::size_t missing = -(offset() + kTrailerBytes) & (kPageBytes - 1);
    if (!end.stands_alone && missing <= options_.block_bytes / kPaddingShare) {
      buffer_.append(missing, '\0');
    }
    raw_bytes = buffer_.size() - start;
  }
  const std::uint64_t at = written_bytes_ + start;
  table_format::PutTrailer(buffer_, start, codec, {options_.table_id, at});
  return AddToIndex({.offset = at,
                     .stored_bytes = static_cast<std::uint32_t>(buffer_.size() - start),
                     .raw_bytes = static_cast<std::uint32_t>(raw_bytes)},
                    end);
}

Result<void> TableWriter::AddToIndex(const BlockExtent& extent, const BlockEnd& end) {
  if (end.next_key) {
    index_.Add(extent, {.key = end.last_key, .sequence = end.last_sequence, .value = {}},
               *end.next_key);
  } else {
    index_.AddLast(extent, end.last_key);
  }
  return buffer_.size() >= kAppendBytes ? FlushBuffer() : Result<void>{};
}

// Streams the block, holding one piece in memory at a time.
Result<void> TableWriter::StoreLargeValue(const BlockEnd& end) {
  const std::unique_ptr<ValueSource> value = std::move(large_value_);
  const std::uint64_t start = offset();
  Hasher64 content;
  std::size_t piece_start = buffer_.size();
  block_.Finish(buffer_);
  content.Add(std::string_view(buffer_).substr(piece_start));
  for (std::size_t left = large_value_bytes_; left > 0;) {
    const std::size_t bytes = std::min(left, kAppendBytes);
    piece_start = buffer_.size();
    buffer_.resize(piece_start + bytes);
    FIRN_TRY(value->Read({buffer_.data() + piece_start, bytes}));
    if (std::exchange(large_value_expires_, false)) {
      expiries_.Add(ExpiryOf(std::string_view(buffer_).substr(piece_start)), large_value_bytes_);
    }
    content.Add(std::string_view(buffer_).substr(piece_start));
    left -= bytes;
    FIRN_TRY(FlushBuffer());
  }
  const auto raw_bytes = static_cast<std::uint32_t>(offset() - start);
  table_format::PutTrailer(buffer_, content, {options_.table_id, start});
  return AddToIndex({.offset = start,
                     .stored_bytes = static_cast<std::uint32_t>(raw_bytes + kTrailerBytes),
                     .raw_bytes = raw_bytes},
                    end);
}

// If a block spans keyspaces, the last one determines the codec.
Compression TableWriter::CompressionFor(std::string_view key) const {
  return compressor_.ForTableBlock(options_.codecs == nullptr
                                       ? options_.compression
                                       : options_.codecs->CodecFor(key, options_.compression));
}

// An index may be far larger than the buffer.
Result<Extent> TableWriter::StoreSection(std::string_view bytes) {
  const std::uint64_t at = offset();
  Hasher64 content;
  content.Add(bytes);
  for (; !bytes.empty(); bytes.remove_prefix(std::min(bytes.size(), kAppendBytes))) {
    FIRN_TRY(MakeRoom(std::min(bytes.size(), kAppendBytes)));
    buffer_.append(bytes.substr(0, kAppendBytes));
  }
  table_format::PutTrailer(buffer_, content, {options_.table_id, at});
  return Extent{.offset = at, .stored_bytes = offset() - at};
}

// Writes the buffer out up to the middle of a page. With page-aligned appends, the kernel caches
// the file in large folios. When the table is deleted, a virtual machine returns those to its host
// and must fetch them again, which made a full compaction take 1.6 times as long.
Result<void> TableWriter::FlushBuffer() {
  const auto kept = static_cast<std::size_t>((offset() + kPageBytes / 2) % kPageBytes);
  return kept < buffer_.size() ? Append(buffer_.size() - kept) : Result<void>{};
}

// Appends the first `bytes` of the buffer to the file.
Result<void> TableWriter::Append(std::size_t bytes) {
  FIRN_TRY(file_.Append(std::string_view(buffer_).substr(0, bytes)));
  written_bytes_ += bytes;
  buffer_.erase(0, bytes);
  return {};
}

std::uint64_t TableWriter::estimated_file_bytes() const {
  const std::uint64_t filter = hashes_.size() * options_.bloom_bits_per_key / 8;
  return offset() + compressor_.estimated_bytes() + block_.estimated_bytes() + filter +
         index_.estimated_bytes() + last_key_.size() + properties_.smallest_key.size() +
         table_format::kFooterBytes;
}

Result<TableProperties> TableWriter::Finish() {
  FIRN_TRY_ASSIGN(TableProperties properties, Complete());
  FIRN_TRY(file_.Keep());
  return properties;
}

Result<TableProperties> TableWriter::Complete() {
  FIRN_CHECK(file_.is_open());
  if (!block_.empty()) {
    FIRN_TRY(StoreBlock({last_key_, last_sequence_, std::nullopt, last_stands_alone_},
                        CompressionFor(last_key_)));
  }
  FIRN_TRY(compressor_.Drain());
  properties_.largest_key = last_key_;
  properties_.block_count = index_.block_count();
  properties_.dense = compressor_.properties();
  FIRN_TRY(StoreDescription());
  properties_.file_bytes = offset();
  return properties_;
}

Result<void> TableWriter::StoreDescription() {
  const BloomFilter filter(hashes_, options_.bloom_bits_per_key);
  properties_.filter_bits = filter.bits();
  FIRN_TRY_ASSIGN(const Extent filter_extent, StoreSection(filter.bytes()));
  table_format::Description description{.properties = properties_,
                                        .creation = options_.creation,
                                        .filter_probes = filter.probes(),
                                        .filter = filter_extent,
                                        .index = {}};
  std::string section;
  index_.Finish(section);
  FIRN_TRY_ASSIGN(description.index, StoreSection(section));
  constexpr UnixTime kLongAgo{1};  // Zero stands for a table without a sample.
  const UnixTime written_at = options_.is_filter_due ? kLongAgo : options_.now;
  description.sample = options_.stores_sample ? sampler_.Encode(written_at) : std::string();
  if (options_.stores_last_expiry &&
      expiring_count_ + properties_.tombstone_count == properties_.entry_count) {
    description.all_expired_at = last_expiry_;
  }
  description.disk_sample =
      disk_sampler_.Encode(filter_extent.offset, properties_.dense.phrases_id != 0);
  blobs_.MoveTo(description);
  properties_.blob_uses = description.properties.blob_uses;
  section.clear();
  table_format::PutDescription(section, description);
  FIRN_TRY_ASSIGN(const Extent properties, StoreSection(section));
  if (const std::optional<TableDictionary> dictionary = compressor_.dictionary()) {
    buffer_.append(EncodeDictionary(*dictionary, {options_.table_id, offset()}));
  }
  table_format::PutFooter(
      buffer_,
      {.table_id = options_.table_id,
       .features = (holds_operands_ ? table_format::kMergeOperands : 0) |
                   (properties_.blob_uses.empty() ? 0 : table_format::kBlobReferences) |
                   (properties_.dense.has_dictionary ? table_format::kDictionary : 0) |
                   (properties_.dense.has_packed_pages ? table_format::kPackedPages : 0),
       .properties = properties},
      offset());
  return Append(buffer_.size());
}

}  // namespace firn
