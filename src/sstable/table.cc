// SPDX-License-Identifier: Apache-2.0
#include "sstable/table.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "base/key_head.h"
#include "format/blob_reference.h"
#include "sstable/blob_census.h"
#include "sstable/dense_page.h"
#include "sstable/packed_page.h"
#include "sstable/table_cursor.h"
#include "sstable/table_scan.h"

namespace firn {

constexpr std::size_t kPrefetchedPageBytes = 4608;
// At least as many as a page counts, and few enough for the counter's byte.
constexpr unsigned kUsesOfDuePage = 128;
// While the cache has spare room, a page is promoted at about its fourth read.
constexpr unsigned kUsesWithSpareRoom = 16;

namespace {

Found FindIn(const Block& block, const Lookup& lookup) {
  const std::uint32_t entry = block.Find(lookup.key, lookup.sequence);
  return entry == block.count() ? Found{} : Found{block.state(entry)};
}

}  // namespace

Table::Table(std::shared_ptr<const TableSource> source, TableIndex index, BloomFilter filter)
    : source_(std::move(source)),
      reader_(source_->reader),
      cache_(source_->cache.get()),
      smallest_sequence_(source_->description.properties.smallest_sequence),
      index_(std::move(index)),
      filter_(std::move(filter)),
      slots_(index_.block_count()) {}

Table::~Table() { cache_->Remove(slots()); }

Result<std::shared_ptr<const Table>> Table::Open(FileSystem& files, const std::string& path,
                                                 const std::shared_ptr<BlockCache>& cache) {
  FIRN_TRY_ASSIGN(TableSections sections, ReadTableSections(files, path, cache));
  return Make(std::move(sections));
}

std::shared_ptr<const Table> Table::Make(TableSections sections) {
  return std::make_shared<const Table>(std::move(sections.source), std::move(sections.index),
                                       std::move(sections.filter));
}

std::size_t Table::resident_bytes() const {
  return sizeof(Table) + index_bytes() + filter_.bytes().size() +
         properties().smallest_key.capacity() + properties().largest_key.capacity();
}

Block::Range Table::PrefetchIndex(std::string_view key) const {
  const Block::Range near = index_.Narrow(key);
  if (near.last - near.first <= Block::kHeadsPerSample) {
    PrefetchLines(slots_.data() + near.first, (near.last - near.first + 1) * sizeof(BlockSlot));
  }
  return near;
}

Result<Found> Table::Find(const Lookup& lookup, ReadContext& read_context,
                          TableReadTrace& trace) const {
  if (lookup.key < properties().smallest_key || lookup.key > properties().largest_key) {
    return Found{};
  }
  const Block::Range near = PrefetchIndex(lookup);
  trace.filter_checked |= !filter_.empty();
  trace.filter_excluded = !filter_.MayContain(lookup.hash);
  if (trace.filter_excluded) {
    Count(TableCounter::kFilterUseful, read_context);
    return Found{};
  }
  return Search(lookup, near, read_context, trace);
}

Result<Found> Table::Search(const Lookup& lookup, std::optional<Block::Range> near,
                            ReadContext& read_context, TableReadTrace& trace) const {
  if (!filter_.empty() && read_context.resumed_step() == Suspension::Step::kNone) {
    Count(TableCounter::kFilterPassed, read_context);
  }
  if (lookup.sequence < smallest_sequence_) {
    return Found{};
  }
  const std::uint32_t number =
      index_.Find(lookup.key, lookup.sequence, near ? *near : PrefetchIndex(lookup.key));
  if (number == index_.block_count()) {
    return Found{};
  }
  auto found = FindInBlock(lookup, number, read_context, trace);
  if (found && !found->has_value() && !filter_.empty()) {
    Count(TableCounter::kFilterFalsePositives, read_context);
  }
  return found;
}

bool Table::PrefetchBlock(const Lookup& lookup, std::optional<Block::Range>& near) const {
  if (!filter_.MayContain(lookup.hash)) {
    return false;
  }
  const std::uint32_t number =
      index_.Find(lookup.key, lookup.sequence, near ? *near : PrefetchIndex(lookup.key));
  near = TableIndex::Exactly(number);
  if (number < index_.block_count()) {
    CachedBlock::Prefetch(slots_[number].address());
  }
  return true;
}

bool Table::RequestBlock(std::string_view key) const {
  const std::uint32_t number = index_.Find(key, kSequenceMax);
  if (number == index_.block_count()) {
    return false;
  }
  if (slots_[number].address() != nullptr) {
    return true;
  }
  const table_format::BlockExtent extent = index_.extent(number);
  reader_.WillRead(extent.offset, extent.stored_bytes);
  return false;
}

bool Table::AdmitsSubstitute(std::string_view key, std::size_t bytes) const {
  const std::uint64_t hash = Mix64(id(), index_.extent(index_.Find(key, kSequenceMax)).offset);
  if (cache_->Admits(hash, CachedBlock::ChargeFor(bytes))) {
    return true;
  }
  cache_->NoteRejected(hash, CachedBlock::ChargeFor(bytes));
  return false;
}

void Table::CacheSubstitute(std::string_view key, BlockReference block) const {
  Offer(index_.Find(key, kSequenceMax), std::move(block), BlockCache::kWarm);
}

std::uint64_t Table::PreloadBytes() const {
  const std::uint64_t bytes = properties().key_bytes + properties().value_bytes;
  return !reader_.has_pages() || cache_->HasSpareRoom(bytes) ? bytes : properties().file_bytes;
}

void Table::Preload() const {
  const bool keeps_pages = reader_.has_pages() && PreloadBytes() == properties().file_bytes;
  bool is_full_chunk = false;
  for (std::uint32_t number = 0; number < index_.block_count(); ++number) {
    const table_format::BlockExtent extent = index_.extent(number);
    const bool may_continue_value =
        std::exchange(is_full_chunk, extent.raw_bytes > kBlobChunkBytes);
    if (is_full_chunk || may_continue_value) {
      continue;
    }
    Result<BlockReference> loaded =
        reader_.Load(extent, OnMiss::kWait, {CachedBlock::Use::kCache, nullptr, keeps_pages});
    if (!loaded || !cache_->HasRoom((*loaded)->charge())) {
      return;
    }
    cache_->Insert(slots_[number], *std::move(loaded), BlockCache::kCold);
  }
}

Result<Found> Table::FindInBlock(const Lookup& lookup, std::uint32_t number,
                                 ReadContext& read_context, TableReadTrace& trace) const {
  const CachedBlock* block = nullptr;
  if (read_context.in_epoch()) {
    block = slots_[number].load(std::memory_order_acquire);
    if (block != nullptr) [[likely]] {
      CachedBlock::Prefetch(block);
      read_context.LookAt(*block);
      block->MarkUsed();
      Count(TableCounter::kCacheHits, read_context);
    } else {
      FIRN_TRY(read_context.PrepareForDisk());
    }
  }
  if (block == nullptr) {
    FIRN_TRY_ASSIGN(auto pinned, PinBlock(lookup, number, read_context, trace));
    block = pinned.get();
    read_context.KeepBlock(std::move(pinned));
  }
  ++trace.blocks_searched;
  Count(TableCounter::kBlocksSearched, read_context);
  if (block->is_page()) [[unlikely]] {
    return FindInPage(lookup, *block, number, read_context);
  }
  return FindIn(block->block(), lookup);
}

[[gnu::noinline]] Result<Found> Table::FindInPage(const Lookup& lookup, const CachedBlock& page,
                                                  std::uint32_t number,
                                                  ReadContext& read_context) const {
  // A page is small, and its codes refer all over it.
  PrefetchLines(&page, std::min(page.memory_bytes(), kPrefetchedPageBytes));
  if (read_context.fill_cache() && TakePromotion(number, page, lookup.skips_value)) {
    // Making room collects epochs, which may close files. So a read that must not wait gives up,
    // and leaves the page due for its repetition.
    if (read_context.stays_in_memory()) {
      page.MarkUsed(kUsesOfDuePage);
    }
    FIRN_TRY(read_context.PrepareForDisk());
    FIRN_TRY_ASSIGN(BlockReference block, Promote(number, page));
    const Found found = FindIn(block->block(), lookup);
    if (found) {
      read_context.KeepBlock(std::move(block));
    }
    return found;
  }
  return page.is_packed_page() ? FindInPackedPage(lookup, page, number, read_context)
                               : FindInDensePage(lookup, page.block(), number, read_context);
}

// The keys of a dense page are as quick to read as those of a block, but those of a packed one are
// not.
bool Table::TakePromotion(std::uint32_t number, const CachedBlock& page, bool skips_values) const {
  if (skips_values && !page.is_packed_page()) {
    return false;
  }
  const auto charge = [&] { return CachedBlock::ChargeFor(index_.extent(number).raw_bytes); };
  if (cache_->HasSpareRoom(0) && cache_->HasRoom(charge())) {
    page.MarkUsed(kUsesWithSpareRoom);
  }
  return page.TakeUses() && cache_->Accepts(charge());
}

Result<Found> Table::FindInDensePage(const Lookup& lookup, const Block& page, std::uint32_t number,
                                     ReadContext& read_context) const {
  const std::uint32_t entry = page.Find(lookup.key, lookup.sequence);
  if (entry == page.count()) {
    return Found{};
  }
  const std::size_t bytes = BytesToDecode(page, entry, lookup.skips_value);
  if (lookup.skips_value && bytes == 0) {
    return Found({page.sequence(entry), page.kind(entry), ""});
  }
  auto value = CachedBlock::Make(bytes, CachedBlock::Use::kOneRead);
  const std::span<char> room = value->room();
  FIRN_TRY(DecodeValue(page, number, entry, room));
  const KeyState state{page.sequence(entry), page.kind(entry), {room.data(), room.size()}};
  read_context.KeepBlock(std::move(value));
  return Found{state};
}

Result<Found> Table::FindInPackedPage(const Lookup& lookup, const CachedBlock& page,
                                      std::uint32_t number, ReadContext& read_context) const {
  const Block& stamps = page.block();
  PackedPageReader packed;
  packed.Open(page.packed_page(), stamps);
  const std::uint32_t entry = packed.Find(lookup.key, lookup.sequence);
  const std::string_view decoded =
      entry < stamps.count() ? packed.Value(entry, lookup.skips_value) : "";
  if (!packed.ok()) [[unlikely]] {
    return reader_.At(index_.extent(number).offset, packed.status().error());
  }
  if (entry == stamps.count()) {
    return Found{};
  }
  KeyState state{stamps.sequence(entry), stamps.kind(entry), ""};
  if (!decoded.empty()) {
    auto value = CachedBlock::Make(decoded.size(), CachedBlock::Use::kOneRead);
    state.value = {value->room().data(), decoded.copy(value->room().data(), decoded.size())};
    read_context.KeepBlock(std::move(value));
  }
  return Found{state};
}

Result<void> Table::DecodeValue(const Block& page, std::uint32_t number, std::uint32_t entry,
                                std::span<char> out) const {
  const Result<void> decoded = firn::DecodeValue(page, entry, *phrases(), out);
  return decoded ? decoded : reader_.At(index_.extent(number).offset, decoded.error());
}

// Insert may return another page, if this one was evicted and loaded again.
Result<BlockReference> Table::Promote(std::uint32_t number, const CachedBlock& page) const {
  FIRN_TRY_ASSIGN(BlockReference block, reader_.ExpandPage(index_.extent(number), page));
  cache_->Insert(slots_[number], block, BlockCache::kWarm, &page);
  return block;
}

Result<BlockReference> Table::PinBlock(const Lookup& lookup, std::uint32_t number,
                                       ReadContext& read_context, TableReadTrace& trace) const {
  if (auto pinned = BlockCache::Pin(slots_[number])) {
    pinned->MarkUsed();
    Count(TableCounter::kCacheHits, read_context);
    return pinned;
  }
  constexpr auto kStep = Suspension::Step::kBlock;
  const ReadContext::Order order = read_context.order();
  const table_format::BlockExtent extent = index_.extent(number);
  if (read_context.reads_ahead() && read_context.resumed_step() != kStep) {
    reader_.ReadAhead(extent, order == ReadContext::Order::kForward);
  }
  const bool fill_cache = read_context.fill_cache() && !read_context.caches_only_metadata();
  BlockReader::Purpose purpose =
      PurposeOf(extent, {fill_cache, lookup.skips_value, /*is_sequential=*/false});
  if (purpose.use != CachedBlock::Use::kCache &&
      properties().entry_count != properties().block_count) {
    purpose.lookup = &lookup;
  }
  Result<BlockReference> read = reader_.Load(extent, OnMissAt(kStep, read_context), purpose);
  if (read && !*read) {
    return read_context.SuspendAt(kStep);
  }
  Count(TableCounter::kCacheMisses, read_context);
  ++trace.file_reads;
  FIRN_TRY_ASSIGN(auto loaded, std::move(read));
  if (!fill_cache) {
    return loaded;
  }
  return Offer(number, std::move(loaded),
               order == ReadContext::Order::kRandom ? BlockCache::kWarm : BlockCache::kCold);
}

BlockReader::Purpose Table::PurposeOf(const table_format::BlockExtent& extent, Visit visit) const {
  const auto [fill_cache, skips_values, is_sequential] = visit;
  // Expanding a packed page takes as long as dozens of searches in it.
  const bool reads_little = skips_values || (reader_.has_packed_pages() && !is_sequential);
  std::size_t charge = CachedBlock::ChargeFor(std::max(extent.raw_bytes, extent.stored_bytes));
  const bool keeps_page =
      reader_.has_pages() &&
      (reads_little || !fill_cache || !cache_->HasSpareRoom(charge) || !cache_->Accepts(charge));
  charge = keeps_page ? CachedBlock::ChargeFor(extent.stored_bytes) : charge;
  const bool is_admitted = fill_cache && cache_->Admits(Mix64(id(), extent.offset), charge);
  return {.use = is_admitted ? CachedBlock::Use::kCache : CachedBlock::Use::kOneRead,
          .lookup = nullptr,
          .keeps_page = keeps_page};
}

BlockReference Table::Offer(std::uint32_t number, BlockReference loaded,
                            BlockCache::Temperature temperature) const {
  if (loaded->use() == CachedBlock::Use::kCache) {
    // A full cache has admitted it because it was read again.
    temperature = cache_->HasRoom(loaded->charge()) ? temperature : BlockCache::kWarm;
    return cache_->Insert(slots_[number], std::move(loaded), temperature);
  }
  cache_->NoteRejected(Mix64(id(), index_.extent(number).offset), loaded->charge());
  return loaded;
}

// Checks what checksums cannot: that the parts of an intact file are consistent with each other.

namespace {

// Recomputes the table properties, and checks entry order and block flags.
class EntryChecker {
 public:
  // Returns a description of the problem, or an empty string.
  std::string_view Check(const Entry& entry, const Block& block);
  const TableProperties& seen() const { return seen_; }
  // Returns the hash of the blob ordinals.
  std::uint64_t Finish() {
    table_format::Description description;
    blobs_.MoveTo(description);
    seen_.blob_uses = std::move(description.properties.blob_uses);
    seen_.largest_key = last_key_;
    return description.blob_ordinals_hash;
  }

 private:
  TableProperties seen_;
  BlobCensus blobs_;
  std::string last_key_;
  SequenceNumber last_sequence_;
};

std::string_view EntryChecker::Check(const Entry& entry, const Block& block) {
  if (seen_.entry_count == 0) {
    seen_.smallest_key = entry.key;
    seen_.smallest_sequence = entry.sequence;
  } else {
    const int order = std::string_view(last_key_).compare(entry.key);
    if (order > 0 || (order == 0 && last_sequence_ <= entry.sequence)) {
      return "entries out of order";
    }
    if (order == 0 && !block.multi_version()) {
      return "several versions of a key without the multi-version flag";
    }
  }
  if (entry.kind == Kind::kDelete && (!block.has_tombstone() || !entry.value.empty())) {
    return "tombstone has a value, or the tombstone flag is not set";
  }
  if (!blobs_.Add(entry)) {
    return "malformed blob reference";
  }
  ++seen_.entry_count;
  seen_.tombstone_count += entry.kind == Kind::kDelete ? 1 : 0;
  seen_.key_bytes += entry.key.size();
  seen_.value_bytes += entry.value.size();
  seen_.smallest_sequence = std::min(seen_.smallest_sequence, entry.sequence);
  seen_.largest_sequence = std::max(seen_.largest_sequence, entry.sequence);
  last_key_.assign(entry.key);
  last_sequence_ = entry.sequence;
  return {};
}

}  // namespace

std::string Table::ApproximateKeyAt(double fraction) const {
  const Block& separators = index_.separators();
  const std::uint32_t block =
      std::min(static_cast<std::uint32_t>(fraction * separators.count()), separators.count() - 1);
  std::string key(separators.prefix());
  key.resize(separators.KeyBytes(block) + kHeadBytes);
  separators.StoreSuffix(block, key.data() + separators.prefix().size());
  key.resize(separators.KeyBytes(block));
  return key;
}

Result<std::uint64_t> Table::Verify() const {
  FIRN_TRY(source_->dictionary_check);
  EntryChecker checker;
  Scan scan(shared_from_this(), Scan::Cached::kIgnore);
  for (; scan.valid(); scan.Next()) {
    const Entry& entry = scan.entry();
    std::string_view problem = checker.Check(entry, scan.block());
    if (problem.empty() && index_.Find(entry.key, entry.sequence) != scan.block_number()) {
      problem = "the index maps an entry to another block";
    }
    if (problem.empty() && !filter_.MayContain(Hash64(entry.key))) {
      problem = "a key is missing from the filter";
    }
    if (!problem.empty()) {
      return reader_.At(index_.extent(scan.block_number()).offset,
                        table_format::Corrupt("invalid block: " + std::string(problem)));
    }
  }
  FIRN_TRY(scan.status());
  const std::uint64_t blob_ordinals_hash = checker.Finish();
  TableProperties expected = properties();
  expected.block_count = expected.filter_bits = expected.file_bytes = 0;
  expected.dense = {};
  if (checker.seen() != expected || blob_ordinals_hash != source_->description.blob_ordinals_hash) {
    return reader_.At(
        properties().file_bytes,
        table_format::Corrupt("properties (" + std::to_string(expected.entry_count) +
                              " entries) do not match the data (" +
                              std::to_string(checker.seen().entry_count) + " entries)"));
  }
  return scan.bytes_read();
}

}  // namespace firn
