// SPDX-License-Identifier: Apache-2.0
//
// A large value has a block of its own. Who walks over many tables at once looks at one value at a
// time, and needs of the others key, sequence and size: here such a block is checked as a whole and
// kept without its value, which is read from the file again when it is wanted.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "base/hash.h"
#include "db/format/entry.h"
#include "firn/result.h"
#include "sstable/block_cache.h"
#include "sstable/block_reader.h"
#include "sstable/table_format.h"

namespace firn {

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
