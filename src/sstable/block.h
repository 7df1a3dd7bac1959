// SPDX-License-Identifier: Apache-2.0
//
// The block format, with its reader and builder. Block reads in place, and addresses any entry in
// O(1). Parse validates bounds and entry order once, so accessors need no checks: even hostile
// bytes with a valid checksum cannot cause an out-of-bounds read.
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

namespace firn::block_format {

// --- Block format.
//
// An uncompressed block is a header followed by columns (docs/format/table.md, "Block"). Data
// blocks and the index use the same format.
//
//   header | heads | head lengths | stamps | tail ends | value ends | prefix | tails | values |
//   zeros
//
// A key is the concatenation of prefix, head and tail. Heads are little-endian integers that sort
// like the key bytes, so a search compares them directly. Only rebuilding a key needs a byte swap.

inline constexpr std::size_t kHeadWidthAt = 0;      // u8: 0, 2, 4 or 8 bytes of key in a head.
inline constexpr std::size_t kStampWidthAt = 1;     // u8: 0, 1, 2, 4 or 8.
inline constexpr std::size_t kTailEndWidthAt = 2;   // u8: 0, 2 or 4; 0 for fixed-length tails.
inline constexpr std::size_t kValueEndWidthAt = 3;  // u8: the same for values.
inline constexpr std::size_t kCountAt = 4;          // u32
inline constexpr std::size_t kPrefixBytesAt = 8;    // u32
inline constexpr std::size_t kTailStrideAt = 12;    // u32: tail length, if fixed.
inline constexpr std::size_t kValueStrideAt = 16;   // u32: the same for values.
inline constexpr std::size_t kFlagsAt = 20;         // u8
inline constexpr std::size_t kUniformKindAt = 21;   // u8: kind of all entries if kind bits are 0.
inline constexpr std::size_t kKindBitsAt = 22;      // u8: 0 or 3 low bits of a stamp.
inline constexpr std::size_t kReservedAt = 23;      // u8: 0
inline constexpr std::size_t kSmallestSequenceAt = 24;  // u64: the base for stamps.
inline constexpr std::size_t kLargestSequenceAt = 32;   // u64
inline constexpr std::size_t kHeaderBytes = 40;

// Some key has another version in this block or an adjacent one.
inline constexpr std::uint8_t kMultiVersion = 1;
inline constexpr std::uint8_t kHasTombstone = 2;
// Some keys end within their heads, so a column stores the length of each head.
inline constexpr std::uint8_t kShortHeads = 4;
inline constexpr std::uint8_t kKnownFlags = 7;

inline constexpr std::uint8_t kStampKindBits = 3;

// A stored block may be zero-padded to the end of its page.
inline constexpr std::size_t kPaddingBytesMax = 4095;

// Readers load eight bytes at any offset, so a block's buffer needs this much extra space.
inline constexpr std::size_t kSlackBytes = 8;

// Fits a maximum-size value with its key, or many small entries.
inline constexpr std::size_t kBlockBytesMax = (std::size_t{64} << 20) + (std::size_t{1} << 20);

}  // namespace firn::block_format

namespace firn {

// --- Reading a block.

class Block {
 public:
  // Holds no entries.
  Block() = default;

  // `bytes` must be followed by kSlackBytes of readable memory. Returns kCorruption with the cause;
  // the caller adds file and offset.
  static Result<Block> Parse(std::string_view bytes);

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
  std::string_view value(std::uint32_t i) const {
    const std::uint64_t start = ValueEnd(i);
    return {data_ + values_at_ + start, ValueEnd(i + 1) - start};
  }
  KeyState state(std::uint32_t i) const { return {sequence(i), kind(i), value(i)}; }

  std::string_view prefix() const { return {data_ + prefix_at_, prefix_bytes_}; }
  // Writes the key's suffix, KeyBytes(i) - prefix().size() bytes, and may overrun it by up to eight
  // bytes. Returns the end of the key.
  char* StoreSuffix(std::uint32_t i, char* out) const {
    const std::uint64_t bytes = __builtin_bswap64(Head(i) << head_shift_);
    std::memcpy(out, &bytes, kHeadBytes);
    const std::string_view tail = Tail(i);
    out += HeadLength(i);
    if (!tail.empty()) {
      std::memcpy(out, tail.data(), tail.size());
    }
    return out + tail.size();
  }
  // Returns the whole entry, with its key assembled in `key_buffer`.
  Entry EntryAt(std::uint32_t i, std::string& key_buffer) const {
    key_buffer.assign(prefix()).resize(KeyBytes(i) + kHeadBytes);
    StoreSuffix(i, key_buffer.data() + prefix_bytes_);
    key_buffer.resize(KeyBytes(i));
    return {.key = key_buffer, .sequence = sequence(i), .kind = kind(i), .value = value(i)};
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
  std::uint64_t Stamp(std::uint32_t i) const {
    return Masked(stamps_at_, i, stamp_width_, MaskOf(stamp_width_));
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
  std::string_view CheckKeys() const;
  std::string_view CheckStamps() const;
  std::string_view CheckOrder() const;
  // Returns the entries with the same head as `key`, or an empty range at the insertion point.
  // `key` must start with the prefix. The result begins within `near` or at its end.
  Range EqualHeads(std::string_view key, Range near) const;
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

// --- Building a block.
//
// Builds successive blocks from sorted entries. Reuses its buffers to avoid allocating per block.
// Not thread-safe.

class BlockBuilder {
 public:
  // Adds a copy of the entry, which must be in order. Returns false instead if the block would
  // exceed `room` bytes. The first entry is always accepted.
  bool TryAdd(const Entry& entry, std::size_t room);
  void Add(const Entry& entry) { TryAdd(entry, SIZE_MAX); }
  // Adds the block's only entry, using just the size of entry.value. The caller must append the
  // value after the output of Finish.
  void AddWithoutValue(const Entry& entry);

  // Records that some key also has a version in another block.
  void MarkMultiVersion() { multi_version_ = true; }

  bool empty() const { return sequences_.empty(); }
  std::size_t count() const { return sequences_.size(); }
  // Estimates how many bytes Finish will append.
  std::size_t estimated_bytes() const;

  // Appends the block to `out` and starts the next one. An empty block is legal.
  void Finish(std::string& out);

 private:
  // The statistics that determine a block's size.
  struct Shape {
    std::size_t count = 0;
    std::size_t key_bytes = 0;  // Total over all entries, like value_bytes.
    std::size_t value_bytes = 0;
    std::size_t common_bytes = 0;  // Common prefix of the keys so far.
    std::size_t key_bytes_min = SIZE_MAX;
    std::size_t key_bytes_max = 0;
    std::size_t first_value_bytes = 0;
    std::uint64_t smallest_sequence = UINT64_MAX;
    std::uint64_t largest_sequence = 0;
    std::size_t tombstones = 0;
    Kind first_kind = Kind::kPut;
    bool kinds_uniform = true;
    bool values_uniform = true;

    void Take(const Entry& entry, std::string_view first_key);
  };

  struct Layout {
    std::size_t count = 0;
    std::size_t prefix_bytes = 0;
    unsigned head_width = 0;
    bool short_heads = false;
    std::size_t tail_bytes = 0;  // Total; with short heads, Plan gives an upper bound.
    unsigned tail_end_width = 0;
    std::size_t tail_stride = 0;
    unsigned value_end_width = 0;
    std::size_t value_stride = 0;
    std::size_t value_bytes = 0;  // Total.
    bool kinds_uniform = true;
    unsigned stamp_width = 0;

    std::size_t TailBytes(std::size_t key_bytes) const {
      const std::size_t above = prefix_bytes + head_width;
      return key_bytes > above ? key_bytes - above : 0;
    }
    std::size_t bytes() const;
  };

  void AddColumns(const Entry& entry);
  static Layout Plan(const Shape& shape);
  void CountTails(Layout& layout) const;
  std::string_view KeyAt(std::size_t i) const {
    return std::string_view(keys_).substr(key_ends_[i], key_ends_[i + 1] - key_ends_[i]);
  }
  char* StoreHeader(const Layout& layout, char* out) const;
  char* StoreKeyColumns(const Layout& layout, char* out) const;
  char* StoreStamps(const Layout& layout, char* out) const;
  char* StoreTailEnds(const Layout& layout, char* out) const;
  char* StoreTails(const Layout& layout, char* out) const;
  void Clear();

  std::string keys_;
  std::string values_;
  std::vector<std::size_t> key_ends_{0};
  std::vector<std::uint32_t> value_ends_{0};
  std::vector<std::uint64_t> sequences_;
  std::vector<Kind> kinds_;
  Shape shape_;
  bool multi_version_ = false;
};

}  // namespace firn
