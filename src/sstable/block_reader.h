// SPDX-License-Identifier: Apache-2.0
//
// Fetches stored blocks of one table file: reads, checks, decompresses, parses. What is damaged is
// reported with the table's name and the offset. Thread-safe; reads may block on the disk.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/hash.h"
#include "db/format/entry.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/block_cache.h"
#include "sstable/block_memory.h"
#include "sstable/table_format.h"

namespace firn {

// --- Block reader.

class BlockReader {
 public:
  BlockReader(std::string name, std::unique_ptr<ReadableFile> file, std::uint64_t table_id,
              TableCounters& counters)
      : name_(std::move(name)), file_(std::move(file)), table_id_(table_id), counters_(counters) {}

  // Fills `out`. A file that ends before is kCorruption.
  Result<void> Read(std::uint64_t offset, std::span<char> out) const;
  // Says that these bytes come next.
  void WillRead(std::uint64_t offset, std::uint64_t length) const {
    file_->WillRead(offset, length);
  }

  // Reads one block from the file.
  Result<BlockReference> Load(const table_format::BlockExtent& extent) const;
  // Makes a block of bytes read before.
  Result<BlockReference> Unpack(const table_format::BlockExtent& extent,
                                std::string_view stored) const;
  // The bytes of the block in `stored`: a part of it, or decompressed into `scratch`. Both must
  // have kSlackBytes of room behind; `scratch` grows as needed.
  Result<std::string_view> Expand(const table_format::BlockExtent& extent, std::string_view stored,
                                  std::string& scratch) const;

  // The error with the table's name and the offset put before it.
  Error At(std::uint64_t offset, const Error& error) const;

  std::uint64_t table_id() const { return table_id_; }
  const std::string& name() const { return name_; }

 private:
  Result<Codec> CheckBlock(const table_format::BlockExtent& extent, std::string_view stored) const;
  Result<BlockReference> Finish(const table_format::BlockExtent& extent,
                                RefPointer<CachedBlock> block) const;

  const std::string name_;
  const std::unique_ptr<ReadableFile> file_;
  const std::uint64_t table_id_;
  TableCounters& counters_;
};

// Stored bytes of some blocks in a row, for those who read one after the other. Not thread-safe.
class BlockWindow {
 public:
  bool Holds(const table_format::BlockExtent& extent) const {
    return begin_ <= extent.offset && extent.end() <= end_;
  }
  // Requires Holds. Followed by kSlackBytes of readable memory. Until the next Fill.
  std::string_view Stored(const table_format::BlockExtent& extent) const {
    return {bytes_.data() + (extent.offset - begin_), extent.stored_bytes};
  }
  // Reads the bytes of the file from `begin` to `end` in one go.
  Result<void> Fill(const BlockReader& reader, std::uint64_t begin, std::uint64_t end);

 private:
  block_memory::Buffer bytes_;
  std::uint64_t begin_ = 0;
  std::uint64_t end_ = 0;
};

// --- Large value.
//
// A large value has a block of its own. Who walks over many tables at once looks at one value at a
// time, and needs of the others key, sequence and size: here such a block is checked as a whole and
// kept without its value, which is read from the file again when it is wanted.

struct BlockWithoutValue {
  // Of one entry. Its value has the right size and place, but its bytes are anything.
  BlockReference block;
  // Whether the value is there all the same: the block holds something else than one large value.
  bool has_value = false;
};

// Whether the block is large enough.
inline bool MayHoldLargeValue(const table_format::BlockExtent& extent) {
  return extent.raw_bytes >= kLargeValueBytes && !extent.compressed();
}

// Requires MayHoldLargeValue. Reads and checks all of the block.
Result<BlockWithoutValue> LoadWithoutValue(const BlockReader& reader,
                                           const table_format::BlockExtent& extent);

// The value of such a block, read from the file and checked once more.
class StoredValue final : public ValueSource {
 public:
  // `owner` keeps the reader.
  StoredValue(std::shared_ptr<const void> owner, const BlockReader& reader,
              const table_format::BlockExtent& extent, const CachedBlock& block);

  Result<void> Read(std::span<char> out) override;

 private:
  Result<void> ReadNext(std::span<char> out);
  Result<void> CheckRest();

  const std::shared_ptr<const void> owner_;
  const BlockReader& reader_;
  const table_format::BlockExtent extent_;
  const std::uint64_t value_begin_;  // Offset in the block, as are the next two.
  const std::uint64_t value_end_;
  std::uint64_t next_ = 0;
  Hasher64 content_;  // Of what came before.
};

}  // namespace firn
