// SPDX-License-Identifier: Apache-2.0
#include "sstable/table_index.h"

#include <algorithm>

#include "base/check.h"
#include "base/coding.h"
#include "base/key_head.h"

namespace firn {

using table_format::BlockExtent;
using table_format::Corrupt;

Result<void> TableIndex::AdoptBytes(std::string_view bytes) {
  bytes_.reserve(bytes.size() + block_format::kSlackBytes);
  bytes_.assign(bytes.begin(), bytes.end());
  bytes_.resize(bytes.size() + block_format::kSlackBytes);
  FIRN_TRY_ASSIGN(separators_, Block::Parse({bytes_.data(), bytes.size()}));
  samples_ = separators_.SampleHeads();
  return {};
}

Result<TableIndex> TableIndex::Parse(std::string_view bytes, std::uint64_t data_end,
                                     std::uint64_t data_begin) {
  TableIndex index;
  FIRN_TRY(index.AdoptBytes(bytes));
  std::uint64_t expected = data_begin;
  for (std::uint32_t i = 0; i < index.block_count(); ++i) {
    const std::size_t value_bytes = index.separators_.value(i).size();
    if (value_bytes != table_format::kIndexValueBytes) {
      return Corrupt("index entry has " + std::to_string(value_bytes) + " bytes, expected 16");
    }
    const BlockExtent extent = index.extent(i);
    if (extent.offset != expected || extent.stored_bytes <= table_format::kTrailerBytes ||
        extent.raw_bytes > block_format::kBlockBytesMax ||
        extent.raw_bytes + table_format::kTrailerBytes < extent.stored_bytes) {
      return Corrupt("index lists block " + std::to_string(i) + " @" +
                     std::to_string(extent.offset) + " of " + std::to_string(extent.stored_bytes) +
                     " bytes, expected @" + std::to_string(expected));
    }
    expected = extent.end();
  }
  if (expected != data_end) {
    return Corrupt("indexed blocks end @" + std::to_string(expected) + ", expected @" +
                   std::to_string(data_end));
  }
  return index;
}

namespace {

// In the compact form, a value holds the block's end offset, plus its raw size if any block is
// compressed.
constexpr std::size_t kEndBytes = sizeof(std::uint32_t);
constexpr std::size_t kEndAndSizeBytes = 2 * sizeof(std::uint32_t);

}  // namespace

BlockExtent TableIndex::extent(std::uint32_t block) const {
  const std::string_view value = separators_.value(block);
  if (value.size() == table_format::kIndexValueBytes) {
    return BlockExtent::Load(value.data());
  }
  const std::uint32_t start =
      block == 0 ? 0 : LoadLittle<std::uint32_t>(separators_.value(block - 1).data());
  const std::uint32_t stored_bytes = LoadLittle<std::uint32_t>(value.data()) - start;
  return {.offset = begin_ + start,
          .stored_bytes = stored_bytes,
          .raw_bytes = value.size() == kEndBytes
                           ? stored_bytes - static_cast<std::uint32_t>(table_format::kTrailerBytes)
                           : LoadLittle<std::uint32_t>(value.data() + kEndBytes)};
}

TableIndex TableIndex::Compacted() && {
  if (block_count() == 0) {
    return std::move(*this);
  }
  const std::uint64_t begin = extent(0).offset;
  if (extent(block_count() - 1).end() - begin > UINT32_MAX) {
    return std::move(*this);
  }
  std::vector<BlockExtent> blocks(block_count());
  bool is_compressed = false;
  for (std::uint32_t i = 0; i < block_count(); ++i) {
    blocks[i] = extent(i);
    is_compressed |= blocks[i].compressed();
  }
  BlockBuilder builder;
  std::string key(separators_.prefix());
  for (std::uint32_t i = 0; i < block_count(); ++i) {
    const std::size_t bytes = separators_.KeyBytes(i);
    key.resize(bytes + kHeadBytes);  // StoreSuffix may overrun the key.
    separators_.StoreSuffix(i, key.data() + separators_.prefix().size());
    char value[kEndAndSizeBytes];
    StoreLittle(value, static_cast<std::uint32_t>(blocks[i].end() - begin));
    StoreLittle(value + kEndBytes, blocks[i].raw_bytes);
    builder.Add({.key = std::string_view(key).substr(0, bytes),
                 .sequence = separators_.sequence(i),
                 .kind = Kind::kPut,
                 .value = {value, is_compressed ? kEndAndSizeBytes : kEndBytes}});
  }
  std::string bytes;
  builder.Finish(bytes);
  TableIndex compacted;
  compacted.begin_ = begin;
  compacted.AdoptBytes(bytes).value();
  return compacted;
}

void TableIndexBuilder::Add(const BlockExtent& block, const Entry& last,
                            std::string_view next_key) {
  if (last.key == next_key) {
    AddSeparator(block, last.key, last.sequence);
    return;
  }
  ShortestSeparator(last.key, next_key, separator_);
  AddSeparator(block, separator_, SequenceNumber{});
}

void TableIndexBuilder::AddLast(const BlockExtent& block, std::string_view last_key) {
  AddSeparator(block, last_key, SequenceNumber{});
}

void TableIndexBuilder::AddSeparator(const BlockExtent& block, std::string_view separator,
                                     SequenceNumber sequence) {
  char value[table_format::kIndexValueBytes];
  StoreLittle(value, block.offset);
  StoreLittle(value + 8, block.stored_bytes);
  StoreLittle(value + 12, block.raw_bytes);
  builder_.Add(
      {.key = separator, .sequence = sequence, .kind = Kind::kPut, .value = {value, sizeof value}});
}

void ShortestSeparator(std::string_view last, std::string_view next, std::string& out) {
  FIRN_CHECK(last < next);
  const std::size_t common = CommonPrefix(last, next);
  if (common == last.size()) {
    out.assign(last);
    return;
  }
  // The common prefix plus one byte of `next` is above `last`, and below `next` if that is longer.
  if (next.size() > common + 1) {
    out.assign(next.substr(0, common + 1));
    return;
  }
  // Otherwise, increment the first byte of `last` that keeps it below `next`, and truncate there.
  out.assign(last);
  for (std::size_t i = common; i < last.size(); ++i) {
    const auto byte = static_cast<std::uint8_t>(last[i]);
    const unsigned limit = i == common ? static_cast<std::uint8_t>(next[i]) : 256u;
    if (byte + 1u < limit) {
      out[i] = static_cast<char>(byte + 1);
      out.resize(i + 1);
      return;
    }
  }
}

}  // namespace firn
