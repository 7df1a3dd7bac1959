// SPDX-License-Identifier: Apache-2.0
#include "sstable/block_sizing.h"

#include <cstdint>
#include <string>

#include "sstable/block_builder.h"
#include "sstable/compression.h"

namespace firn {
namespace {

std::size_t BytesInBlocks(const Block& block, std::size_t block_bytes, const Recipe& recipe) {
  BlockBuilder builder;
  Compressor compressor;
  const auto finish = [&] {
    std::string raw;
    builder.Finish(raw);
    const std::size_t bytes = raw.size();
    raw.append(block_format::kSlackBytes, '\0');
    std::string out(bytes - bytes / 8, '\0');
    const std::size_t used = compressor.Compress({raw.data(), bytes}, out, recipe).bytes;
    return used > 0 ? used : bytes;
  };
  std::size_t bytes = 0;
  std::string key;
  for (std::uint32_t i = 0; i < block.count(); ++i) {
    // A short last block would compress worse than a table's blocks do.
    const bool is_near_end = 2 * std::size_t{block.count() - i} < builder.count();
    const Entry entry = block.EntryAt(i, key);
    if (!builder.TryAdd(entry, is_near_end ? 2 * block_bytes : block_bytes)) {
      bytes += finish();
      builder.Add(entry);
    }
  }
  return bytes + finish();
}

}  // namespace

std::size_t QuickBytesOf(const Block& block, std::size_t block_bytes) {
  return BytesInBlocks(block, block_bytes, {});
}

std::size_t PackedBytesOf(const Block& block, std::size_t block_bytes) {
  return BytesInBlocks(block, block_bytes, {.compression = Compression::kDense, .may_pack = true});
}

}  // namespace firn
