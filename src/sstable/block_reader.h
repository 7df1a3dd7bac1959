// SPDX-License-Identifier: Apache-2.0
//
// Reads, verifies, decompresses and parses the blocks of a table file. Corruption errors name the
// table and offset. BlockReader is thread-safe and may block.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/read_context.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/block_cache.h"
#include "sstable/block_memory.h"
#include "sstable/table_format.h"
#include "sstable/table_input.h"

namespace firn {

// What a read does if its data is not in the page cache.
enum class OnMiss : std::uint8_t {
  kWait,
  kRequest,  // Starts the device's read and returns no data.
};

inline OnMiss OnMissAt(Suspension::Step step, const ReadContext& read_context) {
  return read_context.MaySuspendAt(step) ? OnMiss::kRequest : OnMiss::kWait;
}

class BlockReader {
 public:
  // `cache` must outlive the reader. `phrases` is null unless the table has dense pages.
  BlockReader(TableInput input, const table_format::Footer& footer, BlockCache& cache,
              std::shared_ptr<const PhraseTable> phrases)
      : input_(std::move(input)),
        footer_(footer),
        cache_(cache),
        counters_(cache.counters()),
        phrases_(std::move(phrases)) {}
  ~BlockReader();  // Do not call under an EpochGuard.
  BlockReader(const BlockReader&) = delete;
  BlockReader& operator=(const BlockReader&) = delete;

  // Fills `out`. A short read is kCorruption.
  Result<void> Read(std::uint64_t offset, std::span<char> out) const;
  // Returns whether it filled `out`.
  Result<bool> Read(std::uint64_t offset, std::span<char> out, OnMiss on_miss) const;
  // Fills `out` from another copy of the table, after its bytes have failed `check` with `damage`.
  Result<void> ReadAgain(std::uint64_t offset, std::span<char> out, const Error& damage,
                         const std::function<Result<void>()>& check) const;
  // Hints that this range will be read next.
  void WillRead(std::uint64_t offset, std::uint64_t length) const {
    input_.file->WillRead(offset, length);
  }

  // For a reader that takes blocks one by one in this direction: hints at the ones that follow.
  void ReadAhead(const table_format::BlockExtent& extent, bool forward) const;

  struct Purpose {
    CachedBlock::Use use;
    // If set, only the value that this lookup finds need be defined. Requires Use::kOneRead.
    const Lookup* lookup;
    bool keeps_page;  // A page stays as it is stored.
  };
  // Reads one block from the file. Returns null if it only requested the block.
  Result<BlockReference> Load(const table_format::BlockExtent& extent,
                              OnMiss on_miss = OnMiss::kWait,
                              Purpose purpose = {CachedBlock::Use::kOneRead, nullptr, false}) const;
  // Builds a block from bytes that were already read. They need kSlackBytes of trailing space.
  Result<BlockReference> Unpack(const table_format::BlockExtent& extent, std::span<char> stored,
                                Purpose purpose) const;
  // Returns the raw block, either as a view of `stored` or decompressed into `scratch`. Both need
  // kSlackBytes of trailing space; `scratch` grows as needed.
  Result<std::string_view> Expand(const table_format::BlockExtent& extent, std::span<char> stored,
                                  std::string& scratch) const;

  // Takes a block that is_page(), and returns one for the cache.
  Result<BlockReference> ExpandPage(const table_format::BlockExtent& extent,
                                    const CachedBlock& page) const;

  // Verifies a stored block, and returns its codec. Like Unpack and Expand, it replaces a damaged
  // block with another copy if there is one.
  Result<Codec> CheckBlock(const table_format::BlockExtent& extent, std::span<char> stored) const;

  // Prefixes the error with the table name and offset.
  Error Locate(std::uint64_t offset, const Error& error) const;
  // Also passes corruption to the listener.
  Error At(std::uint64_t offset, const Error& error) const;

  std::uint64_t table_id() const { return footer_.table_id; }
  const std::shared_ptr<const PhraseTable>& phrases() const { return phrases_; }
  bool has_packed_pages() const { return (footer_.features & table_format::kPackedPages) != 0; }
  bool has_pages() const { return phrases_ != nullptr || has_packed_pages(); }
  const std::string& name() const { return input_.name; }

 private:
  class CachedDictionary;
  struct Checked {
    Codec codec;
    std::span<const char> stored;
  };

  Result<void> DecompressBlock(const table_format::BlockExtent& extent, Codec codec,
                               std::string_view content, std::span<char> raw) const;
  Result<RefPointer<const CachedDictionary>> PinZstdDictionary() const;
  Result<void> ReadFrom(const ReadableFile& file, std::uint64_t offset, std::span<char> out) const;
  Result<BlockReference> Decode(const table_format::BlockExtent& extent, Checked checked,
                                Purpose purpose) const;
  Result<BlockReference> FinishPage(const table_format::BlockExtent& extent, Codec codec,
                                    RefPointer<CachedBlock> page) const;
  Result<BlockReference> Finish(const table_format::BlockExtent& extent,
                                RefPointer<CachedBlock> block) const;

  const TableInput input_;
  const table_format::Footer footer_;
  BlockCache& cache_;
  TableCounters& counters_;
  const std::shared_ptr<const PhraseTable> phrases_;
  // Only misses need it, and each file has its own, so it is cached like a block.
  mutable CacheSlot<CachedDictionary> zstd_dictionary_;
};

// Buffers consecutive stored blocks for sequential readers. Not thread-safe.
class BlockWindow {
 public:
  bool Holds(const table_format::BlockExtent& extent) const {
    return begin_ <= extent.offset && extent.end() <= end_;
  }
  // Requires Holds. The result is followed by kSlackBytes and is valid until the next Fill.
  std::span<char> Stored(const table_format::BlockExtent& extent) {
    return {data_ + (extent.offset - begin_), extent.stored_bytes};
  }
  // Reads the file range [begin, end) in one call.
  Result<void> Fill(const BlockReader& reader, std::uint64_t begin, std::uint64_t end);

 private:
  block_memory::Buffer bytes_;
  char* data_ = nullptr;  // In bytes_.
  std::uint64_t begin_ = 0;
  std::uint64_t end_ = 0;
};

}  // namespace firn
