// SPDX-License-Identifier: Apache-2.0
#include "sstable/index_columns.h"

#include <algorithm>
#include <new>
#include <string>

#include "base/check.h"
#include "base/coding.h"
#include "sstable/block_format.h"

namespace firn {

namespace format = block_format;

namespace {

std::uint64_t LoadInteger(const char* from, unsigned width) {
  std::uint64_t value = 0;
  for (unsigned i = 0; i < width; ++i) {
    value |= std::uint64_t{static_cast<std::uint8_t>(from[i])} << (8 * i);
  }
  return value;
}

void StoreInteger(char* to, std::uint64_t value, unsigned width) {
  for (unsigned i = 0; i < width; ++i) {
    to[i] = static_cast<char>(value >> (8 * i));
  }
}

// Reads `bytes` bytes at `at` and appends them to `out`.
Result<void> AppendFrom(std::uint64_t at, std::uint64_t bytes, const IndexColumns::Reader& read,
                        std::string& out) {
  if (bytes == 0) {
    return {};
  }
  const std::size_t begin = out.size();
  out.resize(begin + bytes);
  return read(at, std::span(out).subspan(begin));
}

}  // namespace

IndexColumns::IndexColumns(std::string_view index) : head_(index.substr(0, format::kHeaderBytes)) {
  const auto byte = [&](std::size_t at) { return static_cast<std::uint8_t>(index[at]); };
  const std::uint64_t count = LoadLittle<std::uint32_t>(index.data() + format::kCountAt);
  head_width_ = byte(format::kHeadWidthAt);
  length_width_ = (byte(format::kFlagsAt) & format::kShortHeads) != 0 ? 1 : 0;
  stamp_width_ = byte(format::kStampWidthAt);
  tail_ends_.width = byte(format::kTailEndWidthAt);
  tail_ends_.stride = LoadLittle<std::uint32_t>(index.data() + format::kTailStrideAt);
  value_ends_.width = byte(format::kValueEndWidthAt);
  value_ends_.stride = LoadLittle<std::uint32_t>(index.data() + format::kValueStrideAt);
  lengths_at_ = format::kHeaderBytes + count * head_width_;
  stamps_at_ = lengths_at_ + count * length_width_;
  tail_ends_.at = stamps_at_ + count * stamp_width_;
  const auto bytes_of = [count](const Ends& ends) {
    return ends.width == 0 ? 0 : (count + 1) * ends.width;
  };
  value_ends_.at = tail_ends_.at + bytes_of(tail_ends_);
  const std::uint64_t prefix_at = value_ends_.at + bytes_of(value_ends_);
  prefix_ =
      index.substr(prefix_at, LoadLittle<std::uint32_t>(index.data() + format::kPrefixBytesAt));
  tails_at_ = prefix_at + prefix_.size();
  values_at_ = tails_at_ + StartOf(tail_ends_, index, count);
}

std::uint64_t IndexColumns::StartOf(const Ends& ends, std::string_view index, std::uint64_t entry) {
  return ends.width == 0 ? entry * ends.stride
                         : LoadInteger(index.data() + ends.at + entry * ends.width, ends.width);
}

IndexColumns::Position IndexColumns::PositionOf(std::string_view index, std::uint32_t entry) const {
  return {.entry = entry,
          .tail = static_cast<std::uint32_t>(StartOf(tail_ends_, index, entry)),
          .value = static_cast<std::uint32_t>(StartOf(value_ends_, index, entry))};
}

std::array<IndexColumns::Range, IndexColumns::kColumns> IndexColumns::RangesOf(
    const Position& first, const Position& last) const {
  const auto slice = [&first](std::uint64_t column, std::uint64_t width, std::uint64_t end) {
    return Range{column + first.entry * width, column + end * width};
  };
  return {slice(format::kHeaderBytes, head_width_, last.entry),
          slice(lengths_at_, length_width_, last.entry),
          slice(stamps_at_, stamp_width_, last.entry),
          slice(tail_ends_.at, tail_ends_.width, last.entry + 1),
          slice(value_ends_.at, value_ends_.width, last.entry + 1),
          Range{tails_at_ + first.tail, tails_at_ + last.tail},
          Range{values_at_ + first.value, values_at_ + last.value}};
}

// Rebases the end offsets from the start of the index to the first entry of the slice.
Result<IndexColumns::Range> IndexColumns::CutEnds(const Ends& ends, Range entries,
                                                  const Reader& read, std::string& out) const {
  if (ends.width == 0) {
    return Range{entries.begin * ends.stride, entries.end * ends.stride};
  }
  const std::size_t begin = out.size();
  FIRN_TRY(AppendFrom(ends.at + entries.begin * ends.width,
                      (entries.end - entries.begin + 1) * ends.width, read, out));
  const std::uint64_t base = LoadInteger(out.data() + begin, ends.width);
  std::uint64_t end = base;
  for (char* at = out.data() + begin; at != out.data() + out.size(); at += ends.width) {
    end = LoadInteger(at, ends.width);
    StoreInteger(at, end - base, ends.width);
  }
  return Range{base, end};
}

// The header must hold the largest sequence among the block's own entries.
void IndexColumns::SetLargestSequence(std::string& block, std::string_view stamps) const {
  const auto kind_bits = static_cast<std::uint8_t>(head_[format::kKindBitsAt]);
  std::uint64_t largest = 0;
  for (std::size_t at = 0; at < stamps.size(); at += stamp_width_) {
    largest = std::max(largest, LoadInteger(stamps.data() + at, stamp_width_) >> kind_bits);
  }
  const auto smallest = LoadLittle<std::uint64_t>(head_.data() + format::kSmallestSequenceAt);
  StoreLittle(block.data() + format::kLargestSequenceAt, smallest + largest);
}

Result<std::string> IndexColumns::Cut(std::uint32_t first, std::uint32_t last,
                                      const Reader& read) const {
  const std::uint64_t count = last - first;
  std::string block = head_;
  StoreLittle(block.data() + format::kCountAt, static_cast<std::uint32_t>(count));
  const auto append = [&](std::uint64_t column, unsigned width) {
    return AppendFrom(column + std::uint64_t{first} * width, count * width, read, block);
  };
  FIRN_TRY(append(format::kHeaderBytes, head_width_));
  FIRN_TRY(append(lengths_at_, length_width_));
  const std::size_t stamps_begin = block.size();
  FIRN_TRY(append(stamps_at_, stamp_width_));
  SetLargestSequence(block, std::string_view(block).substr(stamps_begin));
  FIRN_TRY_ASSIGN(const Range tails, CutEnds(tail_ends_, {first, last}, read, block));
  FIRN_TRY_ASSIGN(const Range values, CutEnds(value_ends_, {first, last}, read, block));
  block.append(prefix_);
  FIRN_TRY(AppendFrom(tails_at_ + tails.begin, tails.end - tails.begin, read, block));
  FIRN_TRY(AppendFrom(values_at_ + values.begin, values.end - values.begin, read, block));
  return block;
}

}  // namespace firn
