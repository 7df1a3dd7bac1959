// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/external_sorter.h"

#include <algorithm>
#include <cstring>
#include <vector>

#include "base/check.h"
#include "base/key_head.h"
#include "base/loser_tree.h"

namespace firn::transfer {
namespace {

// Precedes the key, in the arena and in the file of keys.
struct ItemHeader {
  std::uint32_t key_bytes;
  std::uint32_t value_bytes;
  std::uint64_t rank;
};

// A run needs two read buffers. With more runs than memory for them, some are merged first.
constexpr std::size_t kRunBufferBytesMin = std::size_t{32} << 10;
constexpr std::size_t kRunBufferBytesMax = std::size_t{256} << 10;

// The total for the runs' key buffers, and again for their value buffers. Together they take only
// half of the sorter's memory, because the visitor of a merge writes tables or requests meanwhile.
std::size_t RunBuffersBytes(std::size_t memory_bytes) { return memory_bytes / 2 / 2; }

ItemHeader HeaderOf(const SortItem& item) {
  return {.key_bytes = static_cast<std::uint32_t>(item.key.size()),
          .value_bytes = static_cast<std::uint32_t>(item.value.size()),
          .rank = item.rank};
}

bool SortsBefore(const SortItem& a, const SortItem& b) {
  const int order = a.key.compare(b.key);
  return order != 0 ? order < 0 : a.rank < b.rank;
}

}  // namespace

// Reads a value only when its item is next, so that only one large value is in memory.
class ExternalSorter::RunReader {
 public:
  RunReader(SpillReader keys, SpillReader values)
      : keys_(std::move(keys)), values_(std::move(values)) {}

  bool valid() const { return is_valid_; }
  const SortItem& item() const { return item_; }

  Result<void> Next() {
    is_valid_ = !keys_.done();
    if (is_valid_) {
      FIRN_TRY_ASSIGN(const std::string_view bytes, keys_.Read(sizeof(ItemHeader), long_key_));
      const auto header = LoadLittle<ItemHeader>(bytes.data());
      FIRN_TRY_ASSIGN(item_.key, keys_.Read(header.key_bytes, long_key_));
      item_.rank = header.rank;
      value_bytes_ = header.value_bytes;
    }
    return {};
  }

  Result<void> ReadValue(std::string& long_value) {
    FIRN_TRY_ASSIGN(item_.value, values_.Read(value_bytes_, long_value));
    return {};
  }

 private:
  SpillReader keys_;
  SpillReader values_;
  std::string long_key_;
  SortItem item_{};
  std::size_t value_bytes_ = 0;
  bool is_valid_ = false;
};

ExternalSorter::ExternalSorter(std::size_t memory_bytes, const std::string& temp_directory)
    : memory_bytes_(memory_bytes),
      capacity_(memory_bytes / sizeof(Slot)),
      arena_(std::make_unique_for_overwrite<Slot[]>(capacity_)),
      keys_(temp_directory),
      values_(temp_directory) {}

Result<void> ExternalSorter::Add(const SortItem& item) {
  const std::size_t bytes = sizeof(ItemHeader) + item.key.size() + item.value.size();
  added_bytes_ += bytes;
  if (bytes + sizeof(Slot) > capacity_ * sizeof(Slot)) {
    FIRN_TRY(AppendToRun(item));
    return EndRun();
  }
  if (used_bytes_ + bytes + sizeof(Slot) > (capacity_ - count_) * sizeof(Slot)) {
    FIRN_TRY(Spill());
  }
  char* out = arena() + used_bytes_;
  StoreLittle(out, HeaderOf(item));
  out += sizeof(ItemHeader);
  item.key.copy(out, item.key.size());
  item.value.copy(out + item.key.size(), item.value.size());
  ++count_;
  slots().front() = {.head = 0, .offset = used_bytes_};
  used_bytes_ += bytes;
  return {};
}

Result<void> ExternalSorter::Finish() {
  if (runs_.empty()) {
    Sort(slots(), 0);
    return {};
  }
  FIRN_TRY(Spill());
  arena_.reset();
  const std::size_t runs_max =
      std::max<std::size_t>(2, RunBuffersBytes(memory_bytes_) / kRunBufferBytesMin);
  while (runs_.size() > runs_max) {
    const std::size_t count = std::min(runs_max, runs_.size() - runs_max + 1);
    FIRN_TRY(Merge(count, Content::kKeysAndValues,
                   [this](const SortItem& item) { return AppendToRun(item); }));
    FIRN_TRY(EndRun());
    for (std::size_t i = 0; i < count; ++i) {
      keys_.Discard(runs_.front().keys);
      values_.Discard(runs_.front().values);
      runs_.pop_front();
    }
  }
  return {};
}

Result<void> ExternalSorter::ForEach(Content content, const Visitor& visit) {
  return runs_.empty() ? VisitArena(visit) : Merge(runs_.size(), content, visit);
}

SortItem ExternalSorter::ItemOf(const Slot& slot) const {
  const auto header = LoadLittle<ItemHeader>(arena() + slot.offset);
  const char* key = arena() + slot.offset + sizeof(ItemHeader);
  return {.key = {key, header.key_bytes},
          .rank = header.rank,
          .value = {key + header.key_bytes, header.value_bytes}};
}

// Sorts by heads, which needs no access to the arena, and then each group of equal heads.
void ExternalSorter::Sort(std::span<Slot> unsorted, int depth) const {
  constexpr std::size_t kFewSlots = 8;
  constexpr int kDepthMax = 4;
  if (unsorted.size() <= kFewSlots || depth == kDepthMax) {
    std::ranges::sort(unsorted, [this](const Slot& a, const Slot& b) {
      return SortsBefore(ItemOf(a), ItemOf(b));
    });
    return;
  }
  std::string_view prefix = ItemOf(unsorted.front()).key;
  for (const Slot& slot : unsorted) {
    prefix = prefix.substr(0, CommonPrefix(prefix, ItemOf(slot).key));
  }
  for (Slot& slot : unsorted) {
    slot.head = KeyHead(ItemOf(slot).key, prefix.size());
  }
  std::ranges::sort(unsorted, {}, &Slot::head);
  for (std::size_t begin = 0, end = 0; begin < unsorted.size(); begin = end) {
    while (end < unsorted.size() && unsorted[end].head == unsorted[begin].head) {
      ++end;
    }
    if (end - begin > 1) {
      Sort(unsorted.subspan(begin, end - begin), depth + 1);
    }
  }
}

Result<void> ExternalSorter::VisitArena(const Visitor& visit) const {
  constexpr std::size_t kPrefetchDistance = 8;
  const std::span<Slot> sorted = slots();
  for (std::size_t i = 0; i < sorted.size(); ++i) {
    __builtin_prefetch(arena() + sorted[std::min(i + kPrefetchDistance, count_ - 1)].offset);
    FIRN_TRY(visit(ItemOf(sorted[i])));
  }
  return {};
}

Result<void> ExternalSorter::Spill() {
  Sort(slots(), 0);
  FIRN_TRY(VisitArena([this](const SortItem& item) { return AppendToRun(item); }));
  used_bytes_ = count_ = 0;
  return EndRun();
}

Result<void> ExternalSorter::AppendToRun(const SortItem& item) {
  const ItemHeader header = HeaderOf(item);
  FIRN_TRY(keys_.Append({reinterpret_cast<const char*>(&header), sizeof header}));
  FIRN_TRY(keys_.Append(item.key));
  return values_.Append(item.value);
}

Result<void> ExternalSorter::EndRun() {
  FIRN_TRY_ASSIGN(const Extent keys, keys_.EndExtent());
  FIRN_TRY_ASSIGN(const Extent values, values_.EndExtent());
  runs_.push_back({.keys = keys, .values = values});
  return {};
}

Result<void> ExternalSorter::Merge(std::size_t count, Content content, const Visitor& visit) const {
  const std::size_t buffer_bytes =
      std::clamp(RunBuffersBytes(memory_bytes_) / count, kRunBufferBytesMin, kRunBufferBytesMax);
  std::vector<RunReader> readers;
  readers.reserve(count);  // Their items point into them.
  for (std::size_t i = 0; i < count; ++i) {
    readers.emplace_back(SpillReader(keys_, runs_[i].keys, buffer_bytes),
                         SpillReader(values_, runs_[i].values, buffer_bytes));
    FIRN_TRY(readers.back().Next());
  }
  LoserTree tree(count, [&readers](std::size_t a, std::size_t b) {
    return readers[a].valid() &&
           (!readers[b].valid() || SortsBefore(readers[a].item(), readers[b].item()));
  });
  std::string long_value;
  for (tree.Rebuild(); readers[tree.winner()].valid(); tree.Replay()) {
    RunReader& reader = readers[tree.winner()];
    if (content == Content::kKeysAndValues) {
      FIRN_TRY(reader.ReadValue(long_value));
    }
    FIRN_TRY(visit(reader.item()));
    FIRN_TRY(reader.Next());
  }
  return {};
}

}  // namespace firn::transfer
