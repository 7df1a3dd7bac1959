// SPDX-License-Identifier: Apache-2.0
//
// A table (SSTable): an immutable file of sorted entries that needs nothing but itself to be read
// (docs/format/table.md). Open keeps its index and filter in memory, flat; data blocks come and go
// through the block cache. Every byte is checked by a checksum when it enters memory.
//
// Point reads are Table::Find, ordered ones Table::Cursor (table_cursor.h), compactions read with
// Table::Scan (table_cursor.h). A table is thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/read_context.h"
#include "db/format/entry.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/block_cache.h"
#include "sstable/block_reader.h"
#include "sstable/bloom_filter.h"
#include "sstable/table_format.h"
#include "sstable/table_index.h"

namespace firn {

// --- Table sections.
//
// The first step of opening a table: footer, properties, filter and index, read and checked. What
// of them stays in memory is decided after it: all (table.h), or a summary (partitioned_table.h).

// What all readers of one open table share. Immutable, so thread-safe.
struct TableSource {
  TableSource(std::string name, std::unique_ptr<ReadableFile> file, std::uint64_t table_id,
              table_format::Description what, std::shared_ptr<BlockCache> where)
      : reader(std::move(name), std::move(file), table_id, where->counters()),
        description(std::move(what)),
        cache(std::move(where)) {}

  BlockReader reader;
  table_format::Description description;
  std::shared_ptr<BlockCache> cache;
};

struct TableSections {
  std::shared_ptr<const TableSource> source;
  BloomFilter filter;
  TableIndex index;
  std::string tail;  // Of the file, from the filter on.

  // Of filter and index with the slots of its blocks, about.
  std::size_t memory_bytes() const {
    return filter.bytes().size() + index.memory_bytes() + index.block_count() * sizeof(BlockSlot);
  }
  // Filter and index as they stand in the file, trailers included.
  std::string_view stored() const {
    const table_format::Description& description = source->description;
    return std::string_view(tail).substr(0, description.index.end() - description.filter.offset);
  }
};

// The last part of `path` is the table's name in messages. kCorruption names the file and the
// offset, kUnsupported the version or feature that is unknown.
Result<TableSections> ReadTableSections(FileSystem& files, const std::string& path,
                                        std::shared_ptr<BlockCache> cache);

// --- Table.

// How one point read went, for replies. Adds up over the tables of a read.
struct TableReadTrace {
  bool filter_checked = false;
  bool filter_excluded = false;  // The last table was ruled out.
  std::uint32_t blocks_searched = 0;
  std::uint32_t file_reads = 0;
};

class Table : public std::enable_shared_from_this<Table> {
 public:
  // The last part of `path` is the table's name in messages. Reads footer, properties, index and
  // filter: kCorruption names the file and the offset, kUnsupported the version or feature that is
  // unknown.
  static Result<std::shared_ptr<const Table>> Open(FileSystem& files, const std::string& path,
                                                   std::shared_ptr<BlockCache> cache);
  static std::shared_ptr<const Table> Make(TableSections sections);
  // A table, or the part of one that `index` is of.
  Table(std::shared_ptr<const TableSource> source, TableIndex index, BloomFilter filter);
  ~Table();  // Takes its blocks out of the cache. Not under an EpochGuard.
  Table(const Table&) = delete;
  Table& operator=(const Table&) = delete;

  // The newest version at or below the lookup's sequence. Runs under the reader's epoch guard for
  // as long as blocks are cached and leaves it for a disk read (see ReadContext). The value holds
  // while the scope does and no other is found through it.
  Result<Found> Find(const Lookup& lookup, ReadContext& scope, TableReadTrace& trace) const;
  // The same in three steps, for a key between the smallest and the largest. The first asks for the
  // memory that the others look at, in filter, index and slots, so that a read waits for all of it
  // at once, and for that of several tables.
  Block::Range PrefetchIndex(const Lookup& lookup) const {
    filter_.Prefetch(lookup.hash);
    return PrefetchIndex(lookup.key);
  }
  // Asks the filter, which answers most reads of keys that are not here.
  bool MayContain(const Lookup& lookup) const {
    if (filter_.MayContain(lookup.hash)) {
      return true;
    }
    cache_->counters().Add(TableCounter::kFilterUseful);
    return false;
  }
  // For a key that the filter lets through. Who asked for the filter alone has no range to give.
  Result<Found> Search(const Lookup& lookup, std::optional<Block::Range> near, ReadContext& scope,
                       TableReadTrace& trace) const;
  // Before the second: asks for the block, if the filter lets the key through and it is cached.
  // Returns whether the filter does.
  bool PrefetchBlock(const Lookup& lookup, std::optional<Block::Range> near) const;
  // The least of it, for a table that will hardly have the key.
  void PrefetchFilter(const Lookup& lookup) const { filter_.Prefetch(lookup.hash); }

  // About how much of it lies before the key, from 0 to 1.
  double ApproximateFractionBefore(std::string_view key) const {
    return index_.block_count() == 0 ? 0
                                     : static_cast<double>(index_.Find(key, kSequenceMax)) /
                                           static_cast<double>(index_.block_count());
  }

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
  // Of that, index and slots.
  std::size_t index_bytes() const { return index_.memory_bytes() + slots().size_bytes(); }

  class Cursor;
  class Scan;

 private:
  // Narrows a search of the index and asks for what it will touch there, slots included.
  Block::Range PrefetchIndex(std::string_view key) const;
  Result<Found> FindInBlock(const Lookup& lookup, std::uint32_t number, ReadContext& scope,
                            TableReadTrace& trace) const;
  // From the cache or the file. Not under an EpochGuard.
  Result<BlockReference> PinBlock(std::uint32_t number, bool fill_cache,
                                  TableReadTrace& trace) const;
  std::span<BlockSlot> slots() const { return slots_; }

  const std::shared_ptr<const TableSource> source_;
  const BlockReader& reader_;
  BlockCache* const cache_;
  const SequenceNumber smallest_sequence_;
  const TableIndex index_;
  const BloomFilter filter_;
  // One for each block; the cache fills and empties them.
  mutable std::vector<BlockSlot, block_memory::Allocator<BlockSlot>> slots_;
};

}  // namespace firn
