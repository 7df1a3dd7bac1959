// SPDX-License-Identifier: Apache-2.0
//
// Point reads, opening and verification of tables.
#include "sstable/table.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/hash.h"
#include "sstable/table_cursor.h"

namespace firn {

// --- Point reads.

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
                                                 std::shared_ptr<BlockCache> cache) {
  FIRN_TRY_ASSIGN(TableSections sections, ReadTableSections(files, path, std::move(cache)));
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

Result<Found> Table::Find(const Lookup& lookup, ReadContext& scope, TableReadTrace& trace) const {
  if (lookup.key < properties().smallest_key || lookup.key > properties().largest_key) {
    return Found{};
  }
  const Block::Range near = PrefetchIndex(lookup);
  trace.filter_checked |= !filter_.empty();
  trace.filter_excluded = !MayContain(lookup);
  return trace.filter_excluded ? Found{} : Search(lookup, near, scope, trace);
}

Result<Found> Table::Search(const Lookup& lookup, std::optional<Block::Range> near,
                            ReadContext& scope, TableReadTrace& trace) const {
  if (!filter_.empty()) {
    cache_->counters().Add(TableCounter::kFilterPassed);
  }
  if (lookup.sequence < smallest_sequence_) {
    return Found{};
  }
  const std::uint32_t number =
      index_.Find(lookup.key, lookup.sequence, near ? *near : PrefetchIndex(lookup.key));
  if (number == index_.block_count()) {
    return Found{};
  }
  auto found = FindInBlock(lookup, number, scope, trace);
  if (found && !found->has_value() && !filter_.empty()) {
    cache_->counters().Add(TableCounter::kFilterFalsePositives);
  }
  return found;
}

bool Table::PrefetchBlock(const Lookup& lookup, std::optional<Block::Range> near) const {
  if (!filter_.MayContain(lookup.hash)) {
    return false;
  }
  const std::uint32_t number =
      index_.Find(lookup.key, lookup.sequence, near ? *near : PrefetchIndex(lookup.key));
  if (number < index_.block_count()) {
    CachedBlock::Prefetch(slots_[number].address());
  }
  return true;
}

Result<Found> Table::FindInBlock(const Lookup& lookup, std::uint32_t number, ReadContext& scope,
                                 TableReadTrace& trace) const {
  const CachedBlock* block = nullptr;
  if (scope.in_epoch()) {
    block = slots_[number].load(std::memory_order_acquire);
    if (block != nullptr) [[likely]] {
      CachedBlock::Prefetch(block);
      scope.LookAt(*block);
      cache_->counters().Add(TableCounter::kCacheHits);
    } else {
      FIRN_TRY(scope.PrepareForDisk());
    }
  }
  if (block == nullptr) {
    FIRN_TRY_ASSIGN(auto pinned, PinBlock(number, scope.fill_cache(), trace));
    block = pinned.get();
    scope.KeepBlock(std::move(pinned));
  }
  block->MarkUsed();
  ++trace.blocks_searched;
  cache_->counters().Add(TableCounter::kBlocksSearched);
  const std::uint32_t entry = block->block().Find(lookup.key, lookup.sequence);
  if (entry == block->block().count()) {
    return Found{};
  }
  return Found{block->block().state(entry)};
}

Result<BlockReference> Table::PinBlock(std::uint32_t number, bool fill_cache,
                                       TableReadTrace& trace) const {
  if (auto pinned = BlockCache::Pin(slots_[number])) {
    cache_->counters().Add(TableCounter::kCacheHits);
    return pinned;
  }
  cache_->counters().Add(TableCounter::kCacheMisses);
  ++trace.file_reads;
  FIRN_TRY_ASSIGN(auto loaded, reader_.Load(index_.extent(number)));
  return fill_cache ? cache_->Insert(slots_[number], std::move(loaded), BlockCache::kWarm)
                    : std::move(loaded);
}

// --- Opening a table.
//
// One read of the file's tail fetches the footer and properties. A second fetches the filter and
// index, unless the first already covered them.

using table_format::Corrupt;
using table_format::Description;
using table_format::Extent;
using table_format::Footer;
using table_format::kFooterBytes;
using table_format::kTrailerBytes;

namespace {

constexpr std::uint64_t kTailBytes = 8 << 10;

// Buffers a suffix of the file and parses sections from it.
class TailReader {
 public:
  TailReader(std::string name, const ReadableFile& file, std::uint64_t file_bytes)
      : name_(std::move(name)), file_(file), file_bytes_(file_bytes), begin_(file_bytes) {}

  // Extends the buffer back to `offset`.
  Result<void> ExtendTo(std::uint64_t offset);
  Result<Footer> ReadFooter();
  Result<Description> ReadDescription(const Footer& footer);
  Result<BloomFilter> ReadFilter(const Footer& footer, const Description& description);
  Result<TableIndex> ReadIndex(const Footer& footer, const Description& description);
  // Moves out the bytes from `offset` on, which must be buffered. Must be the last call.
  std::string TakeFrom(std::uint64_t offset) {
    bytes_.erase(0, static_cast<std::size_t>(offset - begin_));
    return std::move(bytes_);
  }

 private:
  Error At(std::uint64_t offset, const Error& error) const {
    return {error.code, "table " + name_ + " @" + std::to_string(offset) + ": " + error.context};
  }
  // Returns a section's verified content. Sections are never compressed.
  Result<std::string_view> Content(const Extent& extent, std::uint64_t table_id) const;

  const std::string name_;
  const ReadableFile& file_;
  const std::uint64_t file_bytes_;
  std::uint64_t begin_;
  std::string bytes_;
};

Result<void> TailReader::ExtendTo(std::uint64_t offset) {
  if (offset >= begin_) {
    return {};
  }
  const auto missing = static_cast<std::size_t>(begin_ - offset);
  std::string bytes(missing + bytes_.size(), '\0');
  FIRN_TRY_ASSIGN(const std::size_t got, file_.Read(offset, std::span(bytes).first(missing)));
  if (got != missing) {
    return At(offset, Corrupt("short read: got " + std::to_string(got) + " bytes, expected " +
                              std::to_string(missing)));
  }
  bytes_.copy(bytes.data() + missing, bytes_.size());
  bytes_ = std::move(bytes);
  begin_ = offset;
  return {};
}

Result<Footer> TailReader::ReadFooter() {
  if (file_bytes_ < kFooterBytes) {
    return At(0, Corrupt("file has " + std::to_string(file_bytes_) +
                         " bytes, too few for a footer of " + std::to_string(kFooterBytes)));
  }
  const std::uint64_t offset = file_bytes_ - kFooterBytes;
  auto footer = table_format::ParseFooter(std::string_view(bytes_).substr(offset - begin_), offset);
  if (!footer) {
    return At(offset, footer.error());
  }
  return footer;
}

Result<std::string_view> TailReader::Content(const Extent& extent, std::uint64_t table_id) const {
  const std::string_view stored =
      std::string_view(bytes_).substr(extent.offset - begin_, extent.stored_bytes);
  auto codec = table_format::CheckTrailer(stored, table_id, extent.offset);
  if (!codec) {
    return At(extent.offset, codec.error());
  }
  if (*codec != Codec::kNone) {
    return At(extent.offset, Corrupt("section has codec " +
                                     std::to_string(static_cast<int>(*codec)) + ", expected 0"));
  }
  return stored.substr(0, stored.size() - kTrailerBytes);
}

Result<Description> TailReader::ReadDescription(const Footer& footer) {
  FIRN_TRY_ASSIGN(auto content, Content(footer.properties, footer.table_id));
  auto description = table_format::ParseDescription(content);
  if (!description) {
    return At(footer.properties.offset, description.error());
  }
  // Filter and index fill the file between the blocks and the properties.
  const Extent& filter = description->filter;
  const Extent& index = description->index;
  if (filter.offset > index.offset || index.offset > footer.properties.offset ||
      filter.stored_bytes != index.offset - filter.offset ||
      index.stored_bytes != footer.properties.offset - index.offset) {
    return At(footer.properties.offset,
              Corrupt("filter @" + std::to_string(filter.offset) + " and index @" +
                      std::to_string(index.offset) + " are not contiguous with the properties"));
  }
  description->properties.file_bytes = file_bytes_;
  return description;
}

Result<BloomFilter> TailReader::ReadFilter(const Footer& footer, const Description& description) {
  const Extent& extent = description.filter;
  FIRN_TRY_ASSIGN(auto content, Content(extent, footer.table_id));
  const unsigned probes = description.filter_probes;
  if (content.empty()) {
    return BloomFilter();
  }
  if (content.size() % kBloomLineBytes != 0 || probes == 0 || probes > kBloomProbesMax) {
    return At(extent.offset, Corrupt("invalid filter: " + std::to_string(content.size()) +
                                     " bytes with " + std::to_string(probes) + " probes"));
  }
  std::vector<BloomLine> lines(content.size() / kBloomLineBytes);
  content.copy(reinterpret_cast<char*>(lines.data()), content.size());
  return BloomFilter(std::move(lines), probes);
}

Result<TableIndex> TailReader::ReadIndex(const Footer& footer, const Description& description) {
  const Extent& extent = description.index;
  FIRN_TRY_ASSIGN(auto content, Content(extent, footer.table_id));
  auto index = TableIndex::Parse(content, description.filter.offset);
  if (!index) {
    return At(extent.offset, index.error());
  }
  const TableProperties& properties = description.properties;
  if (index->block_count() != properties.block_count ||
      (properties.block_count == 0) != (properties.entry_count == 0)) {
    return At(extent.offset,
              Corrupt("index has " + std::to_string(index->block_count()) + " blocks, expected " +
                      std::to_string(properties.block_count)));
  }
  return index;
}

}  // namespace

Result<TableSections> ReadTableSections(FileSystem& files, const std::string& path,
                                        std::shared_ptr<BlockCache> cache,
                                        DamageListener on_damage) {
  const std::string name = path.substr(path.rfind('/') + 1);
  FIRN_TRY_ASSIGN(std::unique_ptr<ReadableFile> file, files.OpenReadable(path));
  FIRN_TRY_ASSIGN(const std::uint64_t file_bytes, file->Size());
  TailReader tail(name, *file, file_bytes);
  FIRN_TRY(tail.ExtendTo(file_bytes - std::min(file_bytes, kTailBytes)));
  FIRN_TRY_ASSIGN(const Footer footer, tail.ReadFooter());
  FIRN_TRY(tail.ExtendTo(footer.properties.offset));
  FIRN_TRY_ASSIGN(Description description, tail.ReadDescription(footer));
  FIRN_TRY(tail.ExtendTo(description.filter.offset));
  TableSections sections;
  FIRN_TRY_ASSIGN(sections.filter, tail.ReadFilter(footer, description));
  description.properties.filter_bits = sections.filter.bits();
  FIRN_TRY_ASSIGN(sections.index, tail.ReadIndex(footer, description));
  sections.tail = tail.TakeFrom(description.filter.offset);
  sections.source = std::make_shared<const TableSource>(name, std::move(file), footer.table_id,
                                                        std::move(description), std::move(cache),
                                                        std::move(on_damage));
  return sections;
}

// --- Verification.
//
// Checks what checksums cannot: that the parts of an intact file are consistent with each other.

namespace {

// Recomputes the table properties, and checks entry order and block flags.
class EntryChecker {
 public:
  // Returns a description of the problem, or an empty string.
  std::string_view Check(const Entry& entry, const Block& block);
  const TableProperties& seen() const { return seen_; }
  void Finish() { seen_.largest_key = last_key_; }

 private:
  TableProperties seen_;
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

Result<std::uint64_t> Table::Verify() const {
  EntryChecker checker;
  Scan scan(*this, Scan::Cached::kIgnore);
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
                        Corrupt("invalid block: " + std::string(problem)));
    }
  }
  FIRN_TRY(scan.status());
  checker.Finish();
  TableProperties expected = properties();
  expected.block_count = expected.filter_bits = expected.file_bytes = 0;
  if (checker.seen() != expected) {
    return reader_.At(properties().file_bytes,
                      Corrupt("properties (" + std::to_string(expected.entry_count) +
                              " entries) do not match the data (" +
                              std::to_string(checker.seen().entry_count) + " entries)"));
  }
  return scan.bytes_read();
}

}  // namespace firn
