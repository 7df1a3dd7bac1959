// SPDX-License-Identifier: Apache-2.0
#include "sstable/partitioned_table.h"

#include <algorithm>
#include <array>
#include <new>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/crc.h"
#include "sstable/block.h"

namespace firn {

using table_format::Extent;
using table_format::kTrailerBytes;

namespace {

// Sized so that a partition and its slots use about as much memory as one block.
constexpr std::uint32_t kPartitionBlocks = 128;
// The same for long separators.
constexpr std::size_t kPartitionKeyBytes = 16 << 10;
// The unit for reading and verifying the filter and index. A multiple of the filter line size.
constexpr std::size_t kPieceBytes = 4096;
constexpr std::size_t kLinesPerPiece = kPieceBytes / kBloomLineBytes;
// Upper limit of PartitionedTable::recently_found_.
constexpr int kFoundMax = 16;
// Reads of up to this many pieces use a stack buffer.
constexpr std::size_t kPiecesOnStack = 4;

std::string_view PieceOf(std::string_view stored, std::size_t piece) {
  return stored.substr(piece * kPieceBytes, kPieceBytes);
}

// Returns the last block of the partition that begins with block `first`.
std::uint32_t LastOfPartition(const Block& separators, std::uint32_t first) {
  std::size_t bytes = 0;
  std::uint32_t last = first;
  for (; last + 1 < separators.count(); ++last) {
    const std::size_t suffix_bytes = separators.KeyBytes(last) - separators.prefix().size();
    bytes += suffix_bytes;
    const bool is_full = last + 1 - first >= kPartitionBlocks ||
                         bytes >= std::max(kPartitionKeyBytes, BytesWorthSeparator(suffix_bytes));
    // A separator has a sequence if its key's versions continue in the next block.
    if (is_full && separators.sequence(last) == SequenceNumber{}) {
      break;
    }
  }
  return last;
}

}  // namespace

PartitionReference IndexPartition::Make(std::shared_ptr<const TableSource> source,
                                        TableIndex index) {
  void* const memory = block_memory::Allocate(sizeof(IndexPartition));
  return PartitionReference::Adopt(new (memory)
                                       IndexPartition(std::move(source), std::move(index)));
}

std::size_t IndexPartition::charge() const {
  return block_memory::Footprint(sizeof(IndexPartition)) + table_.index_bytes();
}

void IndexPartition::Destroy() const noexcept {
  this->~IndexPartition();
  block_memory::Free(const_cast<IndexPartition*>(this), sizeof(IndexPartition));
}

PartitionedTable::PartitionedTable(const TableSections& sections)
    : source_(sections.source),
      filter_lines_(sections.filter.bytes().size() / kBloomLineBytes),
      columns_(sections.stored().substr(source_->description.filter.stored_bytes)) {
  const std::string_view stored = sections.stored();
  const std::size_t pieces = (stored.size() + kPieceBytes - 1) / kPieceBytes;
  checksums_.reserve(pieces);
  for (std::size_t piece = 0; piece < pieces; ++piece) {
    checksums_.push_back(Crc32c(PieceOf(stored, piece)));
  }
  const Block& separators = sections.index.separators();
  std::vector<std::uint32_t> fences;
  for (std::uint32_t first = 0; first < separators.count(); first = fences.back() + 1) {
    starts_.push_back({.block = first, .offset = sections.index.extent(first).offset});
    fences.push_back(LastOfPartition(separators, first));
  }
  fences_ = PartitionFences(separators, fences);
  partitions_ = std::vector<CacheSlot<IndexPartition>>(starts_.size());
  filter_pieces_ = std::vector<BlockSlot>((filter_lines_ + kLinesPerPiece - 1) / kLinesPerPiece);
  starts_.push_back({.block = separators.count(), .offset = source_->description.filter.offset});
}

PartitionedTable::~PartitionedTable() {
  cache().Remove(partitions_);
  cache().Remove(filter_pieces_);
}

std::size_t PartitionedTable::resident_bytes() const {
  return sizeof(PartitionedTable) + sizeof(TableSource) + columns_.memory_bytes() +
         checksums_.capacity() * sizeof(std::uint32_t) + starts_.capacity() * sizeof(Start) +
         fences_.memory_bytes() + filter_pieces_.size() * sizeof(BlockSlot) +
         partitions_.size() * sizeof(BlockSlot) + properties().smallest_key.capacity() +
         properties().largest_key.capacity();
}

Result<void> PartitionedTable::ReadStored(std::uint64_t at, std::span<char> out) const {
  const Extent& index = source_->description.index;
  const std::uint64_t begin = source_->description.filter.offset;
  const std::size_t first = at / kPieceBytes;
  const std::size_t pieces = (at + out.size() - 1) / kPieceBytes - first + 1;
  const std::uint64_t from = first * kPieceBytes;
  const auto bytes = static_cast<std::size_t>(
      std::min<std::uint64_t>(pieces * kPieceBytes, index.end() - begin - from));
  std::array<char, kPiecesOnStack * kPieceBytes> on_stack;
  std::unique_ptr<char[]> on_heap;
  char* read = on_stack.data();
  if (pieces > kPiecesOnStack) {
    on_heap = std::make_unique_for_overwrite<char[]>(bytes);
    read = on_heap.get();
  }
  FIRN_TRY(source_->reader.Read(begin + from, {read, bytes}));
  for (std::size_t piece = 0; piece < pieces; ++piece) {
    if (Crc32c(PieceOf({read, bytes}, piece)) != checksums_[first + piece]) {
      return source_->reader.At(
          begin + from + piece * kPieceBytes,
          {ErrorCode::kCorruption, "filter or index has changed since the table was opened"});
    }
  }
  std::copy_n(read + (at - from), out.size(), out.data());
  return {};
}

Result<BlockReference> PartitionedTable::LoadFilterPiece(std::size_t piece, bool fill_cache) const {
  if (BlockReference cached = BlockCache::Pin(filter_pieces_[piece])) {
    return cached;
  }
  const std::size_t at = piece * kPieceBytes;
  const std::size_t bytes = std::min(kPieceBytes, filter_lines_ * kBloomLineBytes - at);
  auto loaded = CachedBlock::Make(bytes);
  FIRN_TRY(ReadStored(at, loaded->room()));
  BlockReference filled = std::move(loaded);
  return fill_cache
             ? cache().Insert(filter_pieces_[piece], std::move(filled), BlockCache::kMetadata)
             : std::move(filled);
}

bool PartitionedTable::ExpectsKeys() const {
  return recently_found_.load(std::memory_order_relaxed) > kFoundMax / 2;
}

void PartitionedTable::RecordOutcome(bool found) const {
  const int before = recently_found_.load(std::memory_order_relaxed);
  const int after = std::clamp(before + (found ? 1 : -1), 0, kFoundMax);
  if (after != before) {
    recently_found_.store(after, std::memory_order_relaxed);
  }
}

Result<PartitionedTable::FilterResult> PartitionedTable::ProbeFilter(
    const Lookup& lookup, ReadContext& read_context) const {
  if (filter_lines_ == 0) {
    return FilterResult::kSkipped;
  }
  const std::size_t line = BloomFilter::LineOf(lookup.hash, filter_lines_);
  const std::size_t piece = line / kLinesPerPiece;
  const CachedBlock* block =
      read_context.in_epoch() ? filter_pieces_[piece].load(std::memory_order_acquire) : nullptr;
  BlockReference loaded;
  if (!ExpectsKeys()) {
    if (block == nullptr) {
      FIRN_TRY(read_context.PrepareForDisk());
      FIRN_TRY_ASSIGN(loaded, LoadFilterPiece(piece, read_context.fill_cache()));
      block = loaded.get();
    }
    block->MarkUsed();
  } else if (block == nullptr) {
    return FilterResult::kSkipped;
  }
  BloomLine copy;
  std::copy_n(block->room().data() + line % kLinesPerPiece * kBloomLineBytes, kBloomLineBytes,
              reinterpret_cast<char*>(copy.words.data()));
  return BloomFilter::MayContain(copy, lookup.hash, source_->description.filter_probes)
             ? FilterResult::kMaybe
             : FilterResult::kAbsent;
}

Result<PartitionReference> PartitionedTable::Load(std::size_t partition, bool fill_cache) const {
  if (PartitionReference cached = BlockCache::Pin(partitions_[partition])) {
    cached->MarkUsed();
    return cached;
  }
  const Start& start = starts_[partition];
  const Start& end = starts_[partition + 1];
  const std::uint64_t index_at = source_->description.filter.stored_bytes;
  FIRN_TRY_ASSIGN(
      const std::string bytes,
      columns_.Cut(start.block, end.block, [this, index_at](std::uint64_t at, std::span<char> out) {
        return ReadStored(index_at + at, out);
      }));
  auto index = TableIndex::Parse(bytes, end.offset, start.offset);
  if (!index) {
    return source_->reader.At(source_->description.index.offset, index.error());
  }
  PartitionReference loaded = IndexPartition::Make(source_, (*std::move(index)).Compacted());
  return fill_cache
             ? cache().Insert(partitions_[partition], std::move(loaded), BlockCache::kMetadata)
             : std::move(loaded);
}

Result<Found> PartitionedTable::Find(const Lookup& lookup, ReadContext& read_context,
                                     TableReadTrace& trace) const {
  if (lookup.key < properties().smallest_key || lookup.key > properties().largest_key) {
    return Found{};
  }
  FIRN_TRY_ASSIGN(const FilterResult answer, ProbeFilter(lookup, read_context));
  trace.filter_checked |= answer != FilterResult::kSkipped;
  trace.filter_excluded = answer == FilterResult::kAbsent;
  TableCounters& counters = cache().counters();
  if (trace.filter_excluded) {
    counters.Add(TableCounter::kFilterUseful);
    RecordOutcome(false);
    return Found{};
  }
  const std::uint32_t number = fences_.LowerBound(lookup.key);
  if (number == partition_count()) {
    return Found{};
  }
  const IndexPartition* partition =
      read_context.in_epoch() ? partitions_[number].load(std::memory_order_acquire) : nullptr;
  PartitionReference loaded;
  if (partition == nullptr) {
    FIRN_TRY(read_context.PrepareForDisk());
    FIRN_TRY_ASSIGN(loaded, Load(number, read_context.fill_cache()));
    partition = loaded.get();
  } else {
    read_context.Protect(*partition);
    partition->MarkUsed();
  }
  Result<Found> found = partition->table().Search(lookup, std::nullopt, read_context, trace);
  RecordOutcome(found && found->has_value());
  if (answer == FilterResult::kMaybe) {
    counters.Add(TableCounter::kFilterPassed);
    if (found && !found->has_value()) {
      counters.Add(TableCounter::kFilterFalsePositives);
    }
  }
  return found;
}

}  // namespace firn
