// SPDX-License-Identifier: Apache-2.0
//
// A table (SSTable) is an immutable, self-contained file of sorted entries
// (docs/internals/format/table.md). An open table keeps its index and filter in flat arrays and
// reads data blocks through the block cache. Every byte is verified by a checksum when loaded.
//
// Point reads use Table::Find, iterators use Table::Cursor (table_cursor.h), and compactions use
// Table::Scan (table_scan.h). A table is thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/read_context.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/block_cache.h"
#include "sstable/block_reader.h"
#include "sstable/bloom_filter.h"
#include "sstable/table_index.h"
#include "sstable/table_sections.h"

namespace firn {

// Statistics of one point read, for replies. Accumulated across tables.
struct TableReadTrace {
  bool filter_checked = false;
  bool filter_excluded = false;  // The last table was ruled out.
  std::uint32_t blocks_searched = 0;
  std::uint32_t file_reads = 0;
};

class Table : public std::enable_shared_from_this<Table> {
 public:
  // Reads the footer, properties, index and filter. Errors as for ReadTableSections.
  static Result<std::shared_ptr<const Table>> Open(FileSystem& files, const std::string& path,
                                                   const std::shared_ptr<BlockCache>& cache);
  static std::shared_ptr<const Table> Make(TableSections sections);
  // `index` may cover a whole table or one partition.
  Table(std::shared_ptr<const TableSource> source, TableIndex index, BloomFilter filter);
  ~Table();  // Evicts its blocks. Do not call under an EpochGuard.
  Table(const Table&) = delete;
  Table& operator=(const Table&) = delete;

  // Returns the newest version at or below the lookup's sequence. Stays in the reader's epoch on
  // cache hits and leaves it for disk reads (see ReadContext). The value is valid until
  // `read_context` is destroyed or used to find another.
  Result<Found> Find(const Lookup& lookup, ReadContext& read_context, TableReadTrace& trace) const;
  // Find in three steps, for a key within the table's range. Step 1 prefetches the filter, index
  // and slots, so that their cache misses overlap, even across tables.
  Block::Range PrefetchIndex(const Lookup& lookup) const {
    filter_.Prefetch(lookup.hash);
    return PrefetchIndex(lookup.key);
  }
  // Step 2 checks the filter, which rejects most absent keys.
  bool MayContain(const Lookup& lookup) const {
    if (filter_.MayContain(lookup.hash)) {
      return true;
    }
    cache_->counters().Add(TableCounter::kFilterUseful);
    return false;
  }
  // Step 3, for a key that passed the filter. `near` is nullopt if only the filter was prefetched.
  Result<Found> Search(const Lookup& lookup, std::optional<Block::Range> near,
                       ReadContext& read_context, TableReadTrace& trace) const;
  // Optional before step 2. Returns whether the key passes the filter, and if so prefetches its
  // block if cached. It narrows `near`, so that Search need not search the index again.
  bool PrefetchBlock(const Lookup& lookup, std::optional<Block::Range>& near) const;
  // A cheaper step 1 for a table that is unlikely to hold the key.
  [[gnu::always_inline]] void PrefetchFilter(const Lookup& lookup) const {
    filter_.Prefetch(lookup.hash);
  }
  // Requests the block of the key's newest version from the device, unless it is cached. Returns
  // whether it is.
  bool RequestBlock(std::string_view key) const;
  // For a block of `bytes` that is to be cached in place of the one with `key`, which the table
  // must hold. Do not call under an EpochGuard.
  bool AdmitsSubstitute(std::string_view key, std::size_t bytes) const;
  void CacheSubstitute(std::string_view key, BlockReference block) const;

  // Caches blocks while the cache has room, but none of a value that may have several chunks.
  // Leaves errors to readers. Do not call under an EpochGuard.
  void Preload() const;
  // The room that Preload needs for all blocks.
  std::uint64_t PreloadBytes() const;
  // Null unless the table has dense pages.
  const std::shared_ptr<const PhraseTable>& phrases() const { return reader_.phrases(); }
  BlockCache& cache() const { return *cache_; }

  // Estimates the fraction of the table before `key`, from 0 to 1.
  double ApproximateFractionBefore(std::string_view key) const {
    return index_.block_count() == 0 ? 0
                                     : static_cast<double>(index_.Find(key, kSequenceMax)) /
                                           static_cast<double>(index_.block_count());
  }

  // Returns a key with about this fraction of the table before it. Requires entries.
  std::string ApproximateKeyAt(double fraction) const;

  // Reads the whole file and checks every block, the order of all entries, and that index, filter
  // and properties agree with them. Returns the bytes of data blocks read.
  Result<std::uint64_t> Verify() const;

  const TableProperties& properties() const { return source_->description.properties; }
  const std::string& name() const { return reader_.name(); }
  std::uint64_t id() const { return reader_.table_id(); }
  // TableWriterOptions::creation.
  std::uint64_t creation() const { return source_->description.creation; }
  // Index, filter and slots, charged to the memory budget.
  std::size_t resident_bytes() const;
  // The index and slots alone.
  std::size_t index_bytes() const { return index_.memory_bytes() + slots().size_bytes(); }

  class Cursor;
  class Scan;

 private:
  void Count(TableCounter counter, const ReadContext& read_context) const {
    if (read_context.is_counted()) [[likely]] {
      cache_->counters().Add(counter);
    }
  }
  // Narrows the index search and prefetches the heads and slots it will touch.
  Block::Range PrefetchIndex(std::string_view key) const;
  Result<Found> FindInBlock(const Lookup& lookup, std::uint32_t number, ReadContext& read_context,
                            TableReadTrace& trace) const;
  // Loads from the cache or the file. A block that is not cached may lack the values that `lookup`
  // does not find. Do not call under an EpochGuard.
  Result<BlockReference> PinBlock(const Lookup& lookup, std::uint32_t number,
                                  ReadContext& read_context, TableReadTrace& trace) const;
  Result<Found> FindInPage(const Lookup& lookup, const CachedBlock& page, std::uint32_t number,
                           ReadContext& read_context) const;
  Result<Found> FindInDensePage(const Lookup& lookup, const Block& page, std::uint32_t number,
                                ReadContext& read_context) const;
  Result<Found> FindInPackedPage(const Lookup& lookup, const CachedBlock& page,
                                 std::uint32_t number, ReadContext& read_context) const;
  // Whether this read of a cached page is to promote it.
  bool TakePromotion(std::uint32_t number, const CachedBlock& page, bool skips_values) const;
  Result<void> DecodeValue(const Block& page, std::uint32_t number, std::uint32_t entry,
                           std::span<char> out) const;
  // Replaces a cached page by its block, and returns that. Do not call under an EpochGuard.
  Result<BlockReference> Promote(std::uint32_t number, const CachedBlock& page) const;
  // Decides before a block is loaded whether it will be cached, and in which form.
  struct Visit {
    bool fill_cache;
    bool skips_values;
    bool is_sequential;
  };
  BlockReader::Purpose PurposeOf(const table_format::BlockExtent& extent, Visit visit) const;
  // Caches a block that was loaded for the cache, and otherwise notes its rejection.
  BlockReference Offer(std::uint32_t number, BlockReference loaded,
                       BlockCache::Temperature temperature) const;
  std::span<BlockSlot> slots() const { return slots_; }

  const std::shared_ptr<const TableSource> source_;
  const BlockReader& reader_;
  BlockCache* const cache_;
  const SequenceNumber smallest_sequence_;
  const TableIndex index_;
  const BloomFilter filter_;
  // One per block, managed by the cache.
  mutable std::vector<BlockSlot, block_memory::Allocator<BlockSlot>> slots_;
};

}  // namespace firn
