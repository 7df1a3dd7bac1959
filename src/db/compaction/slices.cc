// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/slices.h"

#include <algorithm>
#include <utility>

#include "db/compaction/run_scan.h"

namespace firn {
namespace {

constexpr std::size_t kMarksPerSlice = 8;

// A key, and the size of what a run holds between its previous mark and this one.
struct Mark {
  std::string key;
  std::uint64_t weight;
};

// A table that fails to open gets one mark. The slices report the error.
std::vector<Mark> MarksOf(const CompactionPlan& plan, std::size_t slices,
                          std::vector<std::shared_ptr<const Table>>& opened) {
  std::vector<Mark> marks;
  for (const TableList& run : RunsOf(plan)) {
    for (const auto& file : run) {
      const TableMeta& meta = file->meta();
      const std::shared_ptr<const Table> table =
          run.size() < slices ? file->Open().value_or(nullptr) : nullptr;
      const std::size_t count = table == nullptr ? 1 : kMarksPerSlice * slices / run.size();
      for (std::size_t i = 1; i < count; ++i) {
        marks.push_back(
            {table->ApproximateKeyAt(static_cast<double>(i) / static_cast<double>(count)),
             meta.weight() / count});
      }
      marks.push_back({std::string(meta.largest_key()), meta.weight() / count});
      if (run.size() == 1 && table != nullptr) {
        opened.push_back(table);
      }
    }
  }
  // A narrowed table also has marks among its consumed keys.
  std::erase_if(marks,
                [range = plan.range()](const Mark& mark) { return mark.key < range.smallest; });
  std::ranges::sort(marks, {}, &Mark::key);
  return marks;
}

// Returns the last key of each slice but the last. No table of `whole` is cut.
std::vector<std::string> LastKeys(const std::vector<Mark>& marks, std::size_t slices,
                                  const TableList& whole) {
  std::uint64_t total = 0;
  for (const Mark& mark : marks) {
    total += mark.weight;
  }
  std::vector<std::string> keys;
  std::uint64_t passed = 0;
  std::size_t next = 1;
  for (const Mark& mark : marks) {
    passed += mark.weight;
    if (next >= slices || passed < total * next / slices) {
      continue;
    }
    next = passed * slices / std::max<std::uint64_t>(total, 1) + 1;
    const auto around = std::ranges::partition_point(
        whole, [&mark](const auto& table) { return table->meta().largest_key() < mark.key; });
    const bool is_inside = around != whole.end() && (*around)->meta().smallest_key() <= mark.key;
    std::string key(is_inside ? (*around)->meta().largest_key() : mark.key);
    if (key < marks.back().key && (keys.empty() || keys.back() < key)) {
      keys.push_back(std::move(key));
    }
  }
  return keys;
}

Slice SliceOf(const CompactionPlan& plan, std::string lower, std::optional<std::string> upper) {
  const auto is_outside = [&](const auto& table) {
    return table->meta().largest_key() < lower || (upper && table->meta().smallest_key() >= *upper);
  };
  CompactionPlan narrowed = plan;
  for (CompactionInput& input : narrowed.inputs) {
    std::erase_if(input.tables, is_outside);
  }
  std::erase_if(narrowed.left_out, is_outside);
  std::erase_if(narrowed.grandparents, is_outside);
  return {.plan = std::move(narrowed), .lower = std::move(lower), .upper = std::move(upper)};
}

}  // namespace

std::vector<Slice> SlicesOf(CompactionPlan plan, std::size_t count_max, std::uint64_t bytes_min) {
  std::uint64_t weight = 0;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      weight += table->meta().weight();
    }
  }
  const std::size_t count = std::min<std::uint64_t>(count_max, weight / bytes_min);
  std::vector<Slice> slices;
  if (count < 2 || plan.target_level == 0 || !plan.holds.empty()) {
    slices.push_back({.plan = std::move(plan)});
    return slices;
  }
  TableList targets;
  if (plan.inputs.back().level == plan.target_level) {
    targets = plan.inputs.back().tables;
  }
  if (2 * targets.size() < count) {
    targets.clear();
  }
  std::vector<std::shared_ptr<const Table>> opened;
  std::string lower;
  for (std::string& upper : LastKeys(MarksOf(plan, count, opened), count, targets)) {
    upper.push_back('\0');
    slices.push_back(SliceOf(plan, std::exchange(lower, upper), upper));
  }
  slices.push_back(SliceOf(plan, std::move(lower), std::nullopt));
  slices.back().opened = std::move(opened);
  return slices;
}

}  // namespace firn
