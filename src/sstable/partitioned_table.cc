// SPDX-License-Identifier: Apache-2.0
#include "sstable/partitioned_table.h"

#include <algorithm>
#include <array>
#include <functional>
#include <new>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/crc.h"
#include "sstable/block.h"

namespace firn {

using table_format::kTrailerBytes;
using Step = Suspension::Step;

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
  const std::string_view index = stored.substr(source_->description.filter.stored_bytes);
  std::vector<std::uint32_t> fences;
  for (std::uint32_t first = 0; first < separators.count(); first = fences.back() + 1) {
    starts_.push_back({.position = columns_.PositionOf(index, first),
                       .offset = sections.index.extent(first).offset});
    fences.push_back(LastOfPartition(separators, first));
  }
  fences_ = PartitionFences(separators, fences);
  partitions_ = std::vector<CacheSlot<IndexPartition>>(starts_.size());
  filter_pieces_ = std::vector<BlockSlot>((filter_lines_ + kLinesPerPiece - 1) / kLinesPerPiece);
  starts_.push_back({.position = columns_.PositionOf(index, separators.count()),
                     .offset = source_->description.filter.offset});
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

IndexColumns::Range PartitionedTable::PiecesOf(std::uint64_t at, std::uint64_t bytes) const {
  const table_format::Description& description = source_->description;
  const std::uint64_t end = (at + bytes + kPieceBytes - 1) / kPieceBytes * kPieceBytes;
  return {.begin = at / kPieceBytes * kPieceBytes,
          .end = std::min(end, description.index.end() - description.filter.offset)};
}

Result<bool> PartitionedTable::ReadStored(std::uint64_t at, std::span<char> out,
                                          OnMiss on_miss) const {
  const std::uint64_t begin = source_->description.filter.offset;
  const auto [from, to] = PiecesOf(at, out.size());
  const auto bytes = static_cast<std::size_t>(to - from);
  const std::size_t first = from / kPieceBytes;
  const std::size_t pieces = (bytes + kPieceBytes - 1) / kPieceBytes;
  std::array<char, kPiecesOnStack * kPieceBytes> on_stack;
  std::unique_ptr<char[]> on_heap;
  char* read = on_stack.data();
  if (pieces > kPiecesOnStack) {
    on_heap = std::make_unique_for_overwrite<char[]>(bytes);
    read = on_heap.get();
  }
  FIRN_TRY_ASSIGN(const bool is_read, source_->reader.Read(begin + from, {read, bytes}, on_miss));
  if (!is_read) {
    return false;
  }
  const auto check = [&]() -> Result<void> {
    for (std::size_t piece = 0; piece < pieces; ++piece) {
      if (Crc32c(PieceOf({read, bytes}, piece)) != checksums_[first + piece]) {
        return source_->reader.Locate(
            begin + (first + piece) * kPieceBytes,
            {ErrorCode::kCorruption, "filter or index has changed since the table was opened"});
      }
    }
    return {};
  };
  if (const Result<void> checked = check(); !checked) [[unlikely]] {
    FIRN_TRY(source_->reader.ReadAgain(begin + from, {read, bytes}, checked.error(), check));
  }
  std::copy_n(read + (at - from), out.size(), out.data());
  return true;
}

Result<BlockReference> PartitionedTable::LoadFilterPiece(std::size_t piece,
                                                         ReadContext& read_context) const {
  if (BlockReference cached = BlockCache::Pin(filter_pieces_[piece])) {
    return cached;
  }
  const std::size_t at = piece * kPieceBytes;
  const std::size_t bytes = std::min(kPieceBytes, filter_lines_ * kBloomLineBytes - at);
  auto loaded = CachedBlock::Make(bytes);
  FIRN_TRY_ASSIGN(const bool is_read,
                  ReadStored(at, loaded->room(), OnMissAt(Step::kFilter, read_context)));
  if (!is_read) {
    return read_context.SuspendAt(Step::kFilter);
  }
  BlockReference filled = std::move(loaded);
  return read_context.fill_cache()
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
  if (read_context.resumed_step() > Step::kFilter) [[unlikely]] {
    return read_context.suspension()->passed_filter ? FilterResult::kMaybe : FilterResult::kSkipped;
  }
  const std::size_t line = BloomFilter::LineOf(lookup.hash, filter_lines_);
  const std::size_t piece = line / kLinesPerPiece;
  const CachedBlock* block =
      read_context.in_epoch() ? filter_pieces_[piece].load(std::memory_order_acquire) : nullptr;
  BlockReference loaded;
  if (!ExpectsKeys()) {
    if (block == nullptr) {
      FIRN_TRY(read_context.PrepareForDisk());
      FIRN_TRY_ASSIGN(loaded, LoadFilterPiece(piece, read_context));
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

void PartitionedTable::RequestPartition(std::size_t partition) const {
  const table_format::Extent& filter = source_->description.filter;
  for (const auto& [begin, end] :
       columns_.RangesOf(starts_[partition].position, starts_[partition + 1].position)) {
    if (begin < end) {
      const auto [from, to] = PiecesOf(filter.stored_bytes + begin, end - begin);
      source_->reader.WillRead(filter.offset + from, to - from);
    }
  }
}

// The first column that the page cache lacks requests all of them, so that they cost one wait.
Result<std::string> PartitionedTable::ReadPartition(std::size_t partition, OnMiss on_miss) const {
  const std::uint64_t index_at = source_->description.filter.stored_bytes;
  bool is_requested = false;
  const auto read = [&](std::uint64_t at, std::span<char> out) -> Result<void> {
    if (!is_requested) {
      FIRN_TRY_ASSIGN(const bool is_read, ReadStored(index_at + at, out, OnMiss::kRequest));
      if (is_read) {
        return {};
      }
      RequestPartition(partition);
      is_requested = true;
    }
    if (on_miss == OnMiss::kRequest) {
      return Error{ErrorCode::kBusy, {}};  // Only stops Cut.
    }
    FIRN_TRY(ReadStored(index_at + at, out, OnMiss::kWait));
    return {};
  };
  Result<std::string> bytes = columns_.Cut(starts_[partition].position.entry,
                                           starts_[partition + 1].position.entry, std::cref(read));
  if (is_requested && on_miss == OnMiss::kRequest) {
    return std::string();
  }
  return bytes;
}

Result<PartitionReference> PartitionedTable::Load(std::size_t partition, bool fill_cache,
                                                  OnMiss on_miss) const {
  if (PartitionReference cached = BlockCache::Pin(partitions_[partition])) {
    cached->MarkUsed();
    return cached;
  }
  FIRN_TRY_ASSIGN(const std::string bytes, ReadPartition(partition, on_miss));
  if (bytes.empty()) {
    return PartitionReference();
  }
  auto index = TableIndex::Parse(bytes, starts_[partition + 1].offset, starts_[partition].offset);
  if (!index) {
    return source_->reader.At(source_->description.index.offset, index.error());
  }
  PartitionReference loaded = IndexPartition::Make(source_, (*std::move(index)).Compacted());
  return fill_cache
             ? cache().Insert(partitions_[partition], std::move(loaded), BlockCache::kMetadata)
             : std::move(loaded);
}

Result<PartitionReference> PartitionedTable::PinPartition(std::size_t number,
                                                          ReadContext& read_context) const {
  if (read_context.resumed_step() == Step::kBlock) {
    return PartitionReference::Share(
        static_cast<const IndexPartition*>(read_context.suspension()->partition.get()));
  }
  FIRN_TRY(read_context.PrepareForDisk());
  Result<PartitionReference> loaded =
      Load(number, read_context.fill_cache(), OnMissAt(Step::kIndex, read_context));
  if (loaded && !*loaded) {
    return read_context.SuspendAt(Step::kIndex);
  }
  return loaded;
}

Result<Found> PartitionedTable::SearchPartition(std::size_t number, const Lookup& lookup,
                                                ReadContext& read_context,
                                                TableReadTrace& trace) const {
  const IndexPartition* partition =
      read_context.in_epoch() ? partitions_[number].load(std::memory_order_acquire) : nullptr;
  PartitionReference loaded;
  if (partition == nullptr) {
    FIRN_TRY_ASSIGN(loaded, PinPartition(number, read_context));
    partition = loaded.get();
  } else {
    read_context.Protect(*partition);
    partition->MarkUsed();
  }
  Result<Found> found = partition->table().Search(lookup, std::nullopt, read_context, trace);
  if (read_context.is_suspended()) [[unlikely]] {
    read_context.suspension()->partition = PartitionReference::Share(partition);
  } else {
    RecordOutcome(found && found->has_value());
  }
  return found;
}

Result<Found> PartitionedTable::Find(const Lookup& lookup, ReadContext& read_context,
                                     TableReadTrace& trace) const {
  if (lookup.key < properties().smallest_key || lookup.key > properties().largest_key) {
    return Found{};
  }
  FIRN_TRY_ASSIGN(const FilterResult answer, ProbeFilter(lookup, read_context));
  trace.filter_checked |= answer != FilterResult::kSkipped;
  trace.filter_excluded = answer == FilterResult::kAbsent;
  const auto count = [&](TableCounter counter) {
    cache().counters().Add(counter, read_context.is_counted() ? 1 : 0);
  };
  if (trace.filter_excluded) {
    count(TableCounter::kFilterUseful);
    RecordOutcome(false);
    return Found{};
  }
  const std::uint32_t number = fences_.LowerBound(lookup.key);
  if (number == partition_count()) {
    return Found{};
  }
  Result<Found> found = SearchPartition(number, lookup, read_context, trace);
  if (read_context.is_suspended()) [[unlikely]] {
    read_context.suspension()->passed_filter = answer == FilterResult::kMaybe;
  } else if (answer == FilterResult::kMaybe) {
    count(TableCounter::kFilterPassed);
    if (found && !found->has_value()) {
      count(TableCounter::kFilterFalsePositives);
    }
  }
  return found;
}

}  // namespace firn
