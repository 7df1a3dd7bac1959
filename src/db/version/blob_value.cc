// SPDX-License-Identifier: Apache-2.0
#include "db/version/blob_value.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "base/check.h"
#include "sstable/blob_file.h"

namespace firn {

namespace {

// A value of many chunks keeps this many requests in flight.
constexpr std::uint32_t kChunksAhead = 16;

// The table or partition that has a chunk's index entry.
struct ChunkIndex {
  const Table* table = nullptr;
  PartitionReference partition{};
};

// The table is null if it is not available. The read of the chunk reports any error.
ChunkIndex IndexOf(const TableFile& file, const ChunkKey& key, bool fill_cache, OnMiss on_miss) {
  const PartitionedTable* const partitioned = file.partitioned();
  if (partitioned == nullptr) {
    return {.table = file.opened()};
  }
  const std::size_t number = partitioned->LowerBound(key.view());
  if (number == partitioned->partition_count()) {
    return {};
  }
  const Result<PartitionReference> partition = partitioned->Load(number, fill_cache, on_miss);
  return partition && *partition ? ChunkIndex{&(*partition)->table(), *partition} : ChunkIndex{};
}

}  // namespace

Result<std::string_view> BlobValue::Find(std::uint32_t index, ReadContext& read_context) const {
  const ChunkKey key(reference_.ordinal + index);
  FIRN_TRY_ASSIGN(const Found chunk, file_.Find(Lookup(key.view(), kSequenceMax), read_context));
  const std::size_t bytes = std::min(kBlobChunkBytes, reference_.bytes - index * kBlobChunkBytes);
  if (chunk &&
      (chunk->value.size() == bytes || (index == 0 && chunk->value.size() == reference_.bytes))) {
    return chunk->value;
  }
  return Error{ErrorCode::kCorruption, "table " + Describe(file_.meta().name) + ": lacks chunk " +
                                           std::to_string(reference_.ordinal + index) + " of " +
                                           std::to_string(bytes) +
                                           " bytes, which a table references"};
}

Result<std::string_view> BlobValue::LoadChunk(std::uint32_t index,
                                              ReadContext& read_context) const {
  read_context.SetFillCache(false);
  FIRN_TRY_ASSIGN(const std::string_view found, Find(index, read_context));
  return found.substr(0, kBlobChunkBytes);
}

void BlobValue::RequestChunks(std::uint32_t first, std::uint32_t end, bool fill_cache) {
  requested_ = std::max(requested_, first);
  for (; requested_ < std::min(end, reference_.chunk_count()); ++requested_) {
    const ChunkKey key(reference_.ordinal + requested_);
    const ChunkIndex index = IndexOf(file_, key, fill_cache, OnMiss::kRequest);
    if (index.table == nullptr || index.table->RequestBlock(key.view())) {
      return;  // A cached block holds the whole value.
    }
  }
}

Result<std::string_view> BlobValue::Load(ReadContext& read_context) {
  if (const Table* const table = file_.opened();
      table != nullptr && read_context.fill_cache() && !read_context.caches_only_metadata()) {
    table->cache().counters().Add(TableCounter::kSeparatedReads);
  }
  if (reference_.chunk_count() == 1) [[likely]] {
    return Find(0, read_context);
  }
  const bool fill_cache = read_context.fill_cache();
  // A hint for a chunk in the page cache costs little beside decoding the chunk.
  if (!read_context.stays_in_memory()) {
    read_context.LeaveEpoch();
    RequestChunks(0, kChunksAhead, fill_cache);
  }
  read_context.SetFillCache(false);
  Result<std::string_view> value = Find(0, read_context);
  if (value && value->size() < reference_.bytes) {
    value = Join(*value, fill_cache, read_context);
  }
  read_context.SetFillCache(fill_cache);
  return value;
}

// A value that is not cached goes into a string, which Get returns without another copy.
Result<std::string_view> BlobValue::Join(std::string_view first, bool fill_cache,
                                         ReadContext& read_context) {
  FIRN_TRY(read_context.PrepareForDisk());
  read_context.SetSuspension(nullptr);
  const ChunkKey key(reference_.ordinal);
  const ChunkIndex index = fill_cache && !read_context.caches_only_metadata()
                               ? IndexOf(file_, key, true, OnMiss::kWait)
                               : ChunkIndex{};
  if (index.table == nullptr || !index.table->AdmitsSubstitute(key.view(), reference_.bytes) ||
      !index.table->cache().Reserve(reference_.bytes)) {
    std::string value;
    value.reserve(reference_.bytes);
    value.append(first);
    FIRN_TRY(ReadRest(fill_cache, read_context, [&](std::string_view chunk) { value += chunk; }));
    return read_context.KeepValue(std::move(value));
  }
  RefPointer<CachedBlock> block = MakeValueBlock(key, reference_.bytes);
  const std::string_view value = block->block().value(0);
  char* end = block->room().last(value.size()).data();
  const auto append = [&end](std::string_view chunk) { end += chunk.copy(end, chunk.size()); };
  append(first);
  const Result<void> read = ReadRest(fill_cache, read_context, append);
  index.table->cache().Unreserve(reference_.bytes);
  FIRN_TRY(read);
  index.table->CacheSubstitute(key.view(), BlockReference::Share(block.get()));
  read_context.KeepBlock(std::move(block));
  return value;
}

Result<void> BlobValue::ReadRest(bool fill_cache, ReadContext& read_context,
                                 const std::function<void(std::string_view)>& append) {
  for (std::uint32_t index = 1; index < reference_.chunk_count(); ++index) {
    read_context.KeepBlock({});  // The next chunk reuses its memory, which is in the CPU's cache.
    RequestChunks(index, index + kChunksAhead, fill_cache);
    FIRN_TRY_ASSIGN(const std::string_view chunk, Find(index, read_context));
    append(chunk);
  }
  return {};
}

}  // namespace firn
