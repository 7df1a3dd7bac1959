// SPDX-License-Identifier: Apache-2.0
#include "sstable/partition_fences.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/key_head.h"
#include "sstable/block_builder.h"
#include "sstable/table_index.h"

namespace firn {

PartitionFences::PartitionFences(const Block& separators, std::span<const std::uint32_t> fences) {
  BlockBuilder builder;
  std::string key;
  std::string prefix;  // Common to the run so far.
  std::uint32_t first = 0;
  const auto finish_run = [&] {
    Run run{.fences = {}, .first = first, .bytes = {}};
    first += static_cast<std::uint32_t>(builder.count());
    std::string bytes;
    builder.Finish(bytes);
    run.bytes.resize(bytes.size() + block_format::kSlackBytes);
    std::ranges::copy(bytes, run.bytes.begin());
    run.fences = Block::Parse({run.bytes.data(), bytes.size()}).value();
    runs_.push_back(std::move(run));
  };
  std::string previous;
  for (const std::uint32_t fence : fences) {
    separators.EntryAt(fence, key);
    // Ends the run if its prefix would get much shorter, or a new one would have a much longer one.
    const std::size_t common = CommonPrefix(prefix, key);
    if (!builder.empty() &&
        std::max(prefix.size(), CommonPrefix(previous, key)) - common >= kLongSeparatorBytes) {
      finish_run();
    }
    prefix.assign(key, 0, builder.empty() ? key.size() : common);
    builder.Add({.key = key, .sequence = {}, .kind = Kind::kPut, .value = {}});
    previous.swap(key);
  }
  if (!builder.empty()) {
    finish_run();
  }
  runs_.shrink_to_fit();
}

std::uint32_t PartitionFences::LowerBound(std::string_view key) const {
  if (runs_.empty()) {
    return 0;
  }
  const Run& run = *std::partition_point(runs_.begin(), runs_.end() - 1, [key](const Run& other) {
    return other.fences.CompareKey(other.fences.count() - 1, key) < 0;
  });
  return run.first + run.fences.LowerBound(key, kSequenceMax);
}

std::size_t PartitionFences::memory_bytes() const {
  std::size_t bytes = runs_.capacity() * sizeof(Run);
  for (const Run& run : runs_) {
    bytes += run.bytes.capacity();
  }
  return bytes;
}

}  // namespace firn
