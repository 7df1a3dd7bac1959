// SPDX-License-Identifier: Apache-2.0
//
// The last separator of each index partition, kept in memory to find a key's partition. A block
// stores the common prefix of its keys once, so long fences are split into runs that share one.
// Short fences make a single block. Immutable and thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "sstable/block.h"

namespace firn {

class PartitionFences {
 public:
  PartitionFences() = default;
  // `fences` are ascending positions in `separators`.
  PartitionFences(const Block& separators, std::span<const std::uint32_t> fences);
  // A copy would point into the original.
  PartitionFences(PartitionFences&&) = default;
  PartitionFences& operator=(PartitionFences&&) = default;

  // Returns the first fence at or after `key`, or the number of fences.
  std::uint32_t LowerBound(std::string_view key) const;
  std::size_t memory_bytes() const;

 private:
  struct Run {
    Block fences;
    std::uint32_t first;
    std::vector<char> bytes;
  };

  std::vector<Run> runs_;
};

}  // namespace firn
