// SPDX-License-Identifier: Apache-2.0
//
// A large value has its own block. An iterator over many tables needs only one value at a time, and
// just the key, sequence and size of the others. Such a block is therefore verified in full but
// kept without its value, which is reread on demand.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "base/hash.h"
#include "firn/result.h"
#include "format/value_source.h"
#include "sstable/block_cache.h"
#include "sstable/block_reader.h"
#include "sstable/table_format.h"

namespace firn {

struct BlockWithoutValue {
  // Holds one entry. The value has the right size and offset but undefined contents.
  BlockReference block;
  // True if the block was loaded in full because it is not a single large value.
  bool has_value = false;
};

inline bool MayHoldLargeValue(const table_format::BlockExtent& extent) {
  return extent.raw_bytes >= kLargeValueBytes && !extent.compressed();
}

// Requires MayHoldLargeValue. Reads and verifies the whole block.
Result<BlockWithoutValue> LoadWithoutValue(const BlockReader& reader,
                                           const table_format::BlockExtent& extent);

// Rereads the omitted value from the file and verifies it again.
class StoredValue final : public ValueSource {
 public:
  // `owner` keeps `reader` alive.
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
  Hasher64 content_;  // Hash of the bytes read so far.
};

}  // namespace firn
