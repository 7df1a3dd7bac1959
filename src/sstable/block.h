// SPDX-License-Identifier: Apache-2.0
//
// Reads a block (block_format.h) in place, and addresses any entry in O(1). Parse validates bounds
// and entry order once, so accessors need no checks: even hostile bytes with a valid checksum
// cannot cause an out-of-bounds read.
//
// A Block is a view, so its bytes must outlive it. It is immutable and thread-safe.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "base/key_head.h"
#include "base/prefetch.h"
#include "base/strong_id.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/block_format.h"

namespace firn {

class Block {
 public:
  // Holds no entries.
  Block() = default;

  // `bytes` must be followed by kSlackBytes of readable memory. Returns kCorruption with the cause;
  // the caller adds file and offset.
  static Result<Block> Parse(std::string_view bytes);
  // Like Parse, but ignores what follows the keys. The result knows only the sizes of the values.
  static Result<Block> ParseKeys(std::string_view bytes);
  // Parses the start of a packed page (packed_page.h). The result has the sequences, the kinds and
  // the prefix, but neither the rest of the keys nor the values.
  static Result<Block> ParseStamps(std::string_view page);

  // How much of `bytes` Parse and searches read, judged by its first `known` bytes, which must
  // include the header. A result above `known` is only a lower bound.
  static std::size_t BytesToParse(std::string_view bytes, std::size_t known);

  std::uint32_t count() const { return count_; }
  bool multi_version() const { return (flags_ & block_format::kMultiVersion) != 0; }
  bool has_tombstone() const { return (flags_ & block_format::kHasTombstone) != 0; }
  SequenceNumber largest_sequence() const { return {largest_sequence_}; }

  // Returns the first entry at or after (key, as_of), or count() if there is none. If its key
  // matches, it is the newest version visible at `as_of`.
  std::uint32_t LowerBound(std::string_view key, SequenceNumber as_of) const {
    return LowerBound(key, as_of, {.first = 0, .last = count_});
  }

  // Large blocks search a sample of the heads first, to avoid cache misses. That yields a Range of
  // entries, [first, last).
  static constexpr std::uint32_t kHeadsPerSample = 16;  // Two cache lines.
  struct Range {
    std::uint32_t first;
    std::uint32_t last;
  };
  // Returns every kHeadsPerSample-th head, starting with the first. Empty for a small block.
  std::vector<std::uint64_t> SampleHeads() const;
  // Returns a range that contains, or ends at, the first head at or above the key's, and prefetches
  // its heads. `samples` must come from SampleHeads.
  Range Narrow(std::string_view key, std::span<const std::uint64_t> samples) const;
  std::uint32_t LowerBound(std::string_view key, SequenceNumber as_of, Range near) const;

  // Returns the newest version of `key` visible at `as_of`, or count() if there is none.
  std::uint32_t Find(std::string_view key, SequenceNumber as_of) const;
  // The first entry whose key is above `key`.
  std::uint32_t UpperBound(std::string_view key) const;

  // Each requires i < count().
  // Negative when entry i's key comes before `key`, positive when after.
  int CompareKey(std::uint32_t i, std::string_view key) const;
  std::size_t KeyBytes(std::uint32_t i) const {
    return prefix_bytes_ + HeadLength(i) + static_cast<std::size_t>(TailEnd(i + 1) - TailEnd(i));
  }
  SequenceNumber sequence(std::uint32_t i) const {
    return {smallest_sequence_ + (Stamp(i) >> kind_bits_)};
  }
  Kind kind(std::uint32_t i) const {
    const std::uint64_t mask = (std::uint64_t{1} << kind_bits_) - 1;
    return static_cast<Kind>((Stamp(i) & mask) | uniform_kind_);
  }
  // The sequence and the kind as they are stored.
  std::uint64_t Stamp(std::uint32_t i) const {
    return Masked(stamps_at_, i, stamp_width_, MaskOf(stamp_width_));
  }
  std::string_view value(std::uint32_t i) const {
    const std::uint64_t start = ValueEnd(i);
    return {data_ + values_at_ + start, ValueEnd(i + 1) - start};
  }
  std::size_t ValueBytes(std::uint32_t i) const { return ValueEnd(i + 1) - ValueEnd(i); }
  // From the first value. Also takes count().
  std::size_t ValueOffset(std::uint32_t i) const { return ValueEnd(i); }
  KeyState state(std::uint32_t i) const { return {sequence(i), kind(i), value(i)}; }

  // The block up to its values.
  std::string_view keys() const { return {data_, values_at_}; }
  std::string_view prefix() const { return {data_ + prefix_at_, prefix_bytes_}; }
  // Writes the key's suffix, KeyBytes(i) - prefix().size() bytes, and may overrun it by up to eight
  // bytes. Returns the end of the key.
  char* StoreSuffix(std::uint32_t i, char* out) const {
    const std::uint64_t bytes = std::byteswap(Head(i) << head_shift_);
    std::memcpy(out, &bytes, kHeadBytes);
    const std::string_view tail = Tail(i);
    out += HeadLength(i);
    if (!tail.empty()) {
      std::memcpy(out, tail.data(), tail.size());
    }
    return out + tail.size();
  }
  // These two assemble the key in `key_buffer`.
  std::string_view KeyAt(std::uint32_t i, std::string& key_buffer) const {
    key_buffer.assign(prefix()).resize(KeyBytes(i) + kHeadBytes);
    StoreSuffix(i, key_buffer.data() + prefix_bytes_);
    key_buffer.resize(KeyBytes(i));
    return key_buffer;
  }
  Entry EntryAt(std::uint32_t i, std::string& key_buffer) const {
    return {
        .key = KeyAt(i, key_buffer), .sequence = sequence(i), .kind = kind(i), .value = value(i)};
  }

  // Prefetches the lines that a head search touches. `bytes` is the block's start and is not read.
  [[gnu::always_inline]] static void PrefetchHeads(const char* bytes) { PrefetchLines(bytes, 640); }

 private:
  static constexpr std::uint32_t kSampledMin = 256;

  std::uint64_t Masked(std::uint32_t at, std::uint64_t index, unsigned width,
                       std::uint64_t mask) const {
    return LoadLittle<std::uint64_t>(data_ + at + index * width) & mask;
  }
  static std::uint64_t MaskOf(unsigned width) {
    return width == 0 ? 0 : ~std::uint64_t{0} >> (64 - 8 * width);
  }

  std::uint64_t Head(std::uint32_t i) const {
    return Masked(block_format::kHeaderBytes, i, head_width_, MaskOf(head_width_));
  }
  std::size_t HeadLength(std::uint32_t i) const {
    if ((flags_ & block_format::kShortHeads) == 0) [[likely]] {
      return head_width_;
    }
    return static_cast<std::uint8_t>(data_[head_lengths_at_ + i]);
  }
  // Returns the start of tail i, which is the end of tail i - 1. End columns begin with a zero.
  std::uint64_t TailEnd(std::uint32_t i) const {
    return Masked(tail_ends_at_, i, tail_end_width_, MaskOf(tail_end_width_)) +
           std::uint64_t{tail_stride_} * i;
  }
  std::uint64_t ValueEnd(std::uint32_t i) const {
    return Masked(value_ends_at_, i, value_end_width_, MaskOf(value_end_width_)) +
           std::uint64_t{value_stride_} * i;
  }
  std::string_view Tail(std::uint32_t i) const {
    const std::uint64_t start = TailEnd(i);
    return {data_ + tails_at_ + start, TailEnd(i + 1) - start};
  }

  std::string_view TakeHeader(std::string_view bytes);
  std::string_view PlaceColumns(std::size_t bytes);
  std::string_view CheckColumns(std::size_t bytes);
  std::string_view CheckValues(std::size_t bytes) const;
  std::string_view CheckKeys() const;
  std::string_view CheckStamps() const;
  std::string_view CheckOrder() const;
  // Returns the entries with the same head as `key`, or an empty range at the insertion point.
  // `key` must start with the prefix. The result begins within `near` or at its end.
  Range EqualHeads(std::string_view key, Range near) const;
  // Like Narrow, for a block without samples.
  Range NarrowInPlace(std::string_view key) const;
  Range EqualHeads(std::string_view key) const {
    return EqualHeads(key, {.first = 0, .last = count_});
  }
  // The first entry of `run`, whose heads are equal, at or after (suffix, as_of).
  std::uint32_t LowerInRun(Range run, std::string_view suffix, SequenceNumber as_of) const;
  int ComparePrefix(std::string_view key) const;
  int CompareSuffix(std::uint32_t i, std::string_view suffix) const;
  // Compares entries i and i + 1, which must have equal heads.
  int CompareToNext(std::uint32_t i) const;

  const char* data_ = nullptr;
  std::uint32_t count_ = 0;
  std::uint32_t prefix_bytes_ = 0;
  std::uint8_t head_width_ = 0;
  std::uint8_t head_shift_ = 0;  // Left-aligns a head in a u64; 0 for width 0.
  std::uint8_t stamp_width_ = 0;
  std::uint8_t tail_end_width_ = 0;
  std::uint8_t value_end_width_ = 0;
  std::uint8_t flags_ = 0;
  std::uint8_t uniform_kind_ = 0;
  std::uint8_t kind_bits_ = 0;
  std::uint32_t head_lengths_at_ = 0;
  std::uint32_t stamps_at_ = 0;
  std::uint32_t tail_ends_at_ = 0;
  std::uint32_t value_ends_at_ = 0;
  std::uint32_t prefix_at_ = 0;
  std::uint32_t tails_at_ = 0;
  std::uint32_t values_at_ = 0;
  std::uint32_t tail_stride_ = 0;
  std::uint32_t value_stride_ = 0;
  std::uint64_t smallest_sequence_ = 0;
  std::uint64_t largest_sequence_ = 0;
};

}  // namespace firn
