// SPDX-License-Identifier: Apache-2.0
//
// A table of which only a summary stays in memory. Filter and index are read in pieces when reads
// want them, and are cached like data blocks: so a database may have far more tables than there is
// memory for their indexes. A partition of the index, with the slots of the blocks that it names,
// reads as a table of its own; partitions follow each other in key order, and no key has versions
// in two of them.
//
// The file has one checksum over the filter and one over the index. They are checked once, when the
// table is opened, and what is read again later is held against checksums of pieces that were taken
// then. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/read_context.h"
#include "db/format/entry.h"
#include "firn/result.h"
#include "sstable/block.h"
#include "sstable/block_cache.h"
#include "sstable/table.h"

namespace firn {

// --- Index columns.
//
// Where the entries of a stored index lie, column by column (block.h), so that some of them
// can be read again without the others. Since every column is an array, the same entries of each
// are a block themselves. Immutable, so thread-safe.

class IndexColumns {
 public:
  // Reads the bytes of the index from `at` on.
  using Reader = std::function<Result<void>(std::uint64_t at, std::span<char> out)>;

  // Of a block that Block::Parse accepts.
  explicit IndexColumns(std::string_view index);

  // The entries from `first` to before `last` as a block of their own. At most one read for each
  // column that is not empty. Fails with what `read` fails with.
  Result<std::string> Cut(std::uint32_t first, std::uint32_t last, const Reader& read) const;

  std::size_t memory_bytes() const { return head_.capacity() + prefix_.capacity(); }

 private:
  // A column of integers that say where each entry ends in a column of bytes.
  struct Ends {
    std::uint64_t at = 0;
    unsigned width = 0;        // 0: all entries have `stride` bytes.
    std::uint32_t stride = 0;  // Of the column of bytes.
  };
  struct Range {
    std::uint64_t begin;
    std::uint64_t end;
  };
  Result<Range> CutEnds(const Ends& ends, Range entries, const Reader& read,
                        std::string& out) const;
  void SetLargestSequence(std::string& block, std::string_view stamps) const;

  std::string head_;  // Of the index.
  std::string prefix_;
  unsigned head_width_ = 0;
  unsigned length_width_ = 0;  // Of head lengths: 1, or 0 where there are none.
  unsigned stamp_width_ = 0;
  std::uint64_t lengths_at_ = 0;
  std::uint64_t stamps_at_ = 0;
  Ends tail_ends_;
  Ends value_ends_;
  std::uint64_t tails_at_ = 0;
  std::uint64_t values_at_ = 0;
};

// --- Partitioned table.

// Part of an index, and the slots of its blocks, in the cache or not.
class IndexPartition final : public CacheEntry {
 public:
  static RefPointer<const IndexPartition> Make(std::shared_ptr<const TableSource> source,
                                               TableIndex index);

  const Table& table() const { return table_; }
  std::size_t charge() const override;

 private:
  IndexPartition(std::shared_ptr<const TableSource> source, TableIndex index)
      : table_(std::move(source), std::move(index), BloomFilter()) {}
  ~IndexPartition() override = default;
  void Destroy() const noexcept override;

  const Table table_;
};
using PartitionReference = RefPointer<const IndexPartition>;

class PartitionedTable {
 public:
  explicit PartitionedTable(const TableSections& sections);
  ~PartitionedTable();  // Takes its partitions out of the cache. Not under an EpochGuard.
  PartitionedTable(const PartitionedTable&) = delete;
  PartitionedTable& operator=(const PartitionedTable&) = delete;

  // As Table::Find.
  Result<Found> Find(const Lookup& lookup, ReadContext& scope, TableReadTrace& trace) const;

  std::size_t partition_count() const { return partitions_.size(); }
  // The first one that holds anything at or after `key`; partition_count() if none does.
  std::size_t LowerBound(std::string_view key) const {
    return fences_.LowerBound(key, kSequenceMax);
  }
  // About how much of it lies before the key, from 0 to 1.
  double ApproximateFractionBefore(std::string_view key) const {
    return static_cast<double>(LowerBound(key)) / static_cast<double>(partition_count());
  }
  // From the cache or the file. Not under an EpochGuard. kCorruption, kIo.
  Result<PartitionReference> Load(std::size_t partition, bool fill_cache) const;

  const TableProperties& properties() const { return source_->description.properties; }
  std::uint64_t creation() const { return source_->description.creation; }
  std::size_t resident_bytes() const;

 private:
  // Where a partition begins.
  struct Start {
    std::uint32_t block;
    std::uint64_t offset;  // Of that block in the file.
  };

  enum class FilterAnswer : std::uint8_t { kNotAsked, kAbsent, kMaybe };
  Result<FilterAnswer> AskFilter(const Lookup& lookup, ReadContext& scope) const;
  void RememberOutcome(bool found) const;
  // Whether most keys of late were here: then to read the filter costs more than it saves.
  bool ExpectsKeys() const;
  Result<BlockReference> LoadFilterPiece(std::size_t piece, bool fill_cache) const;
  // Of filter and index as they are stored, from `at` on.
  Result<void> ReadStored(std::uint64_t at, std::span<char> out) const;
  BlockCache& cache() const { return *source_->cache; }

  const std::shared_ptr<const TableSource> source_;
  const std::size_t filter_lines_;
  const IndexColumns columns_;
  std::vector<std::uint32_t> checksums_;  // Of filter and index as they are stored.
  std::vector<Start> starts_;             // One more than partitions: the last is the end.
  std::string fence_bytes_;
  Block fences_;  // For each partition its last separator.
  mutable std::vector<BlockSlot> filter_pieces_;
  mutable std::vector<CacheSlot<IndexPartition>> partitions_;
  // More of the last keys were here the higher it is. Threads may overwrite each other's step.
  mutable std::atomic<int> recently_found_{0};
};

}  // namespace firn
