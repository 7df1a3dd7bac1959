// SPDX-License-Identifier: Apache-2.0
//
// A table that keeps only a summary in memory. Its filter and index are read in pieces on demand
// and cached like data blocks, so a database's indexes need not fit in memory. Each index
// partition, with its block slots, acts as a table of its own. Partitions are in key order, and the
// versions of a key never span two of them.
//
// The file has one checksum for the filter and one for the index. Opening the table verifies both
// and computes per-piece checksums, which verify later reads. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/read_context.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/block.h"
#include "sstable/block_cache.h"
#include "sstable/index_columns.h"
#include "sstable/partition_fences.h"
#include "sstable/table.h"

namespace firn {

// Part of an index, with the slots of its blocks. It need not be in the cache.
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
  ~PartitionedTable();  // Evicts its partitions. Do not call under an EpochGuard.
  PartitionedTable(const PartitionedTable&) = delete;
  PartitionedTable& operator=(const PartitionedTable&) = delete;

  // See Table::Find.
  Result<Found> Find(const Lookup& lookup, ReadContext& read_context, TableReadTrace& trace) const;

  std::size_t partition_count() const { return partitions_.size(); }
  // Returns the first partition that may hold keys >= `key`, or partition_count() if none.
  std::size_t LowerBound(std::string_view key) const { return fences_.LowerBound(key); }
  // Estimates the fraction of the table before `key`, from 0 to 1.
  double ApproximateFractionBefore(std::string_view key) const {
    return static_cast<double>(LowerBound(key)) / static_cast<double>(partition_count());
  }
  // Loads from the cache or the file. Do not call under an EpochGuard. Errors: kCorruption, kIo.
  // Returns null if it only requested the partition.
  Result<PartitionReference> Load(std::size_t partition, bool fill_cache,
                                  OnMiss on_miss = OnMiss::kWait) const;

  const TableProperties& properties() const { return source_->description.properties; }
  std::uint64_t creation() const { return source_->description.creation; }
  std::size_t resident_bytes() const;

 private:
  // Where a partition begins.
  struct Start {
    IndexColumns::Position position;
    std::uint64_t offset;  // The block's file offset.
  };

  enum class FilterResult : std::uint8_t { kSkipped, kAbsent, kMaybe };
  Result<FilterResult> ProbeFilter(const Lookup& lookup, ReadContext& read_context) const;
  void RecordOutcome(bool found) const;
  // True if most recent lookups were hits, so reading the filter costs more than it saves.
  bool ExpectsKeys() const;
  Result<BlockReference> LoadFilterPiece(std::size_t piece, ReadContext& read_context) const;
  Result<Found> SearchPartition(std::size_t number, const Lookup& lookup, ReadContext& read_context,
                                TableReadTrace& trace) const;
  Result<PartitionReference> PinPartition(std::size_t number, ReadContext& read_context) const;
  // Returns the partition's entries as a block, or nothing if it only requested them.
  Result<std::string> ReadPartition(std::size_t partition, OnMiss on_miss) const;
  void RequestPartition(std::size_t partition) const;
  // Widens a range of the stored filter and index to whole pieces.
  IndexColumns::Range PiecesOf(std::uint64_t at, std::uint64_t bytes) const;
  // Reads and verifies stored filter and index bytes. `at` is relative to the filter's start.
  // Returns whether it filled `out`.
  Result<bool> ReadStored(std::uint64_t at, std::span<char> out, OnMiss on_miss) const;
  BlockCache& cache() const { return *source_->cache; }

  const std::shared_ptr<const TableSource> source_;
  const std::size_t filter_lines_;
  const IndexColumns columns_;
  std::vector<std::uint32_t> checksums_;  // One per piece of the stored filter and index.
  std::vector<Start> starts_;             // One per partition, plus an end sentinel.
  PartitionFences fences_;
  mutable std::vector<BlockSlot> filter_pieces_;
  mutable std::vector<CacheSlot<IndexPartition>> partitions_;
  // Saturating counter of recent hits minus misses. Concurrent updates may be lost.
  mutable std::atomic<int> recently_found_{0};
};

}  // namespace firn
