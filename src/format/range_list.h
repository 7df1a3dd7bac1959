// SPDX-License-Identifier: Apache-2.0
//
// An append-only array of range tombstones that never moves them. One thread appends while any
// number read without locks.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "base/strong_id.h"
#include "format/range_tombstone.h"

namespace firn {

// Returns memory that is aligned to eight bytes and outlives its user.
using RangeAllocator = std::function<char*(std::size_t bytes)>;

class RangeList {
 public:
  // Requires a tombstone that is not empty. Copies its keys.
  void Append(const RangeTombstone& tombstone, const RangeAllocator& allocate) {
    const std::uint32_t index = size();
    if (std::has_single_bit(index + 1)) {
      segments_[SegmentOf(index)] =
          reinterpret_cast<Record*>(allocate((index + 1) * sizeof(Record)));
    }
    const std::string_view upper = tombstone.upper.value_or("");
    char* const keys = allocate(std::max<std::size_t>(1, tombstone.lower.size() + upper.size()));
    std::ranges::copy(upper, std::ranges::copy(tombstone.lower, keys).out);
    std::construct_at(RecordAt(index),
                      Record{.sequence = tombstone.sequence,
                             .keys = keys,
                             .lower_bytes = static_cast<std::uint32_t>(tombstone.lower.size()),
                             .upper_bytes = static_cast<std::uint32_t>(upper.size())});
    size_.store(index + 1, std::memory_order_release);
  }

  std::uint32_t size() const { return size_.load(std::memory_order_acquire); }
  RangeTombstone operator[](std::uint32_t index) const {
    const Record& record = *RecordAt(index);
    const std::string_view upper(record.keys + record.lower_bytes, record.upper_bytes);
    return {.lower = {record.keys, record.lower_bytes},
            .upper = upper.empty() ? std::nullopt : std::optional(upper),
            .sequence = record.sequence};
  }

 private:
  struct Record {
    SequenceNumber sequence;
    const char* keys;
    std::uint32_t lower_bytes;
    std::uint32_t upper_bytes;  // 0 if the range is unbounded.
  };

  static std::size_t SegmentOf(std::uint32_t index) {
    return static_cast<std::size_t>(std::bit_width(index + 1)) - 1;
  }
  Record* RecordAt(std::uint32_t index) const {
    return segments_[SegmentOf(index)] + (index + 1 - std::bit_floor(index + 1));
  }

  std::atomic<std::uint32_t> size_{0};
  std::array<Record*, 32> segments_{};  // Each is twice as long as the one before.
};

}  // namespace firn
