// SPDX-License-Identifier: Apache-2.0
//
// An external merge sort in bounded memory. Each time the memory is full, its items are written as
// a sorted run. Keys and values go to separate files, so that a pass over the keys is cheap.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "cli/transfer/spill_file.h"
#include "firn/result.h"

namespace firn::transfer {

struct SortItem {
  std::string_view key;
  std::uint64_t rank = 0;  // Orders equal keys.
  std::string_view value{};
};

// What the items so far take in temporary files, if they do not all fit in the memory.
struct SortSize {
  std::uint64_t bytes = 0;
  std::uint64_t unwritten_bytes = 0;  // The part that is still in the memory.
};

class ExternalSorter {
 public:
  using Visitor = std::function<Result<void>(const SortItem& item)>;
  enum class Content : std::uint8_t { kKeys, kKeysAndValues };

  ExternalSorter(std::size_t memory_bytes, const std::string& temp_directory);

  Result<void> Add(const SortItem& item);
  SortSize size() const { return {.bytes = added_bytes_, .unwritten_bytes = used_bytes_}; }
  // Call once, after the last Add.
  Result<void> Finish();
  // Visits the items in order. May be called several times.
  Result<void> ForEach(Content content, const Visitor& visit);

 private:
  struct Slot {
    std::uint64_t head;
    std::size_t offset;  // Of the item in the arena.
  };
  struct Run {
    Extent keys;
    Extent values;
  };
  class RunReader;

  // Items fill the arena from the front, and their slots from the back.
  char* arena() const { return reinterpret_cast<char*>(arena_.get()); }
  std::span<Slot> slots() const { return {arena_.get() + capacity_ - count_, count_}; }
  SortItem ItemOf(const Slot& slot) const;

  void Sort(std::span<Slot> unsorted, int depth) const;
  Result<void> VisitArena(const Visitor& visit) const;
  Result<void> Spill();
  Result<void> AppendToRun(const SortItem& item);
  Result<void> EndRun();
  // Merges the first `count` runs.
  Result<void> Merge(std::size_t count, Content content, const Visitor& visit) const;

  const std::size_t memory_bytes_;
  const std::size_t capacity_;  // In slots.
  std::unique_ptr<Slot[]> arena_;
  std::size_t used_bytes_ = 0;
  std::size_t count_ = 0;
  std::uint64_t added_bytes_ = 0;
  SpillFile keys_;
  SpillFile values_;
  std::deque<Run> runs_;
};

}  // namespace firn::transfer
