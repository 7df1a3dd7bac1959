// SPDX-License-Identifier: Apache-2.0
//
// Point reads.
#include "sstable/table.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"

namespace firn {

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

}  // namespace firn
