// SPDX-License-Identifier: Apache-2.0
//
// Estimates the stored size of a large block's entries in another form. A block keeps its entries
// in columns, so a slice of its bytes says little about small records. These build real blocks.
#pragma once

#include <cstddef>

#include "sstable/block.h"

namespace firn {

// In LZ4 blocks of `block_bytes`.
std::size_t QuickBytesOf(const Block& block, std::size_t block_bytes);
// In packed pages of `block_bytes` before compression, or with LZ4 where a table would prefer that.
std::size_t PackedBytesOf(const Block& block, std::size_t block_bytes);

}  // namespace firn
