// SPDX-License-Identifier: Apache-2.0
//
// Builds successive blocks from sorted entries. Reuses its buffers to avoid allocating per block.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "format/entry.h"
#include "sstable/block_memory.h"

namespace firn {

class BlockBuilder {
 public:
  // Adds a copy of the entry, which must be in order. Returns false instead if the block would
  // exceed `room` bytes, or its whole keys would exceed that by a mebibyte. The first entry is
  // always accepted.
  bool TryAdd(const Entry& entry, std::size_t room);
  void Add(const Entry& entry) { TryAdd(entry, SIZE_MAX); }
  // Adds the block's only entry, using just the size of entry.value. The caller must append the
  // value after the output of Finish.
  void AddWithoutValue(const Entry& entry);

  // Records that some key also has a version in another block.
  void MarkMultiVersion() { multi_version_ = true; }

  bool empty() const { return sequences_.empty(); }
  std::size_t count() const { return sequences_.size(); }
  std::size_t key_bytes() const { return keys_.size(); }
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

  block_memory::String keys_;  // Megabytes in the index of long keys.
  std::string values_;
  std::vector<std::size_t> key_ends_{0};
  std::vector<std::uint32_t> value_ends_{0};
  std::vector<std::uint64_t> sequences_;
  std::vector<Kind> kinds_;
  Shape shape_;
  bool multi_version_ = false;
};

}  // namespace firn
