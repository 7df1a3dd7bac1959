// SPDX-License-Identifier: Apache-2.0
#include "memtable/memtable.h"

#include <algorithm>
#include <utility>

namespace firn {

namespace {

ChunkPool* BeginMemtableIn(ChunkPool* pool) {
  if (pool != nullptr) {
    pool->BeginMemtable();
  }
  return pool;
}

}  // namespace

Memtable::Memtable(std::shared_ptr<ChunkPool> pool, std::size_t bytes_expected)
    : pool_(std::move(pool)),
      tree_(BeginMemtableIn(pool_.get()), bytes_expected),
      ranges_([this](std::size_t bytes) { return tree_.Allocate(bytes); }) {}

void Memtable::Insert(SequenceNumber sequence, Kind kind, std::string_view key,
                      std::string_view value) {
  Insert({.key = key, .sequence = sequence, .kind = kind, .value = value}, Expect(key));
}

Found Memtable::Find(const Lookup& lookup) const {
  return ranges_.empty() ? tree_.Find(lookup) : FindUnderRanges(lookup);
}
[[gnu::cold, gnu::noinline]] Found Memtable::FindUnderRanges(const Lookup& lookup) const {
  const Found found = tree_.Find(lookup);
  const SequenceNumber deleted = ranges_.Newest(lookup.key, lookup.reader);
  return deleted.value > 0 && (!found || found->sequence < deleted)
             ? KeyState{.sequence = deleted, .kind = Kind::kDelete, .value = {}}
             : found;
}

std::size_t Memtable::memory_bytes() const {
  return sizeof(MemtableTree) + tree_.memory_bytes() + ranges_.size() * kRangeFlushBytes;
}
bool Memtable::Fills(std::size_t limit_bytes) const {
  constexpr std::size_t kShareBeyond = 16;
  return memory_bytes() - std::min(tree_.idle_bytes(), limit_bytes / kShareBeyond) >= limit_bytes;
}
bool Memtable::has_large_records() const {
  return data_bytes() > entry_count() * Arena::kSmallPagedBytesMin;
}

}  // namespace firn
