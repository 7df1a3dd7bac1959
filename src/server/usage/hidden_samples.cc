// SPDX-License-Identifier: Apache-2.0
#include "server/usage/hidden_samples.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <iterator>
#include <map>
#include <optional>
#include <vector>

#include "base/read_context.h"

namespace firn::server {
namespace {

// The cost of a lookup, as bytes that a sequential read delivers in the same time.
constexpr std::uint64_t kBlockReadCost = std::uint64_t{32} << 10;
constexpr std::uint64_t kFilterReadCost = std::uint64_t{4} << 10;

class NewerVersions {
 public:
  NewerVersions(const View& view, SequenceNumber latest) : view_(view), latest_(latest) {
    for (const SortedRun& run : view.version->level0_runs()) {
      runs_.push_back(&run);
    }
    for (int level = 1; level <= view.version->deepest_level(); ++level) {
      runs_.push_back(&view.version->sorted_level(level));
    }
  }

  std::uint64_t cost() const { return cost_; }

  bool HideInMemory(const KeySample& sample) const {
    const Lookup lookup(sample.key, latest_);
    return view_.version->range_tombstones().Newest(sample.key, latest_) > sample.sequence ||
           HidesIn(*view_.active, lookup, sample) ||
           std::ranges::any_of(view_.frozen_newest_first, [&](const FrozenMemtable& frozen) {
             return HidesIn(*frozen.memtable, lookup, sample);
           });
  }

  // Returns the tables that may hold a newer version, or the same one.
  std::vector<const TableFile*> TablesAbove(const KeySample& sample) const {
    std::vector<const TableFile*> tables;
    for (std::size_t i = 0; i < runs_.size() && sample.table != nullptr; ++i) {
      const TableFile* table = runs_[i]->TableFor(sample.key);
      if (table == sample.table) {
        break;
      }
      if (table != nullptr && table->meta().properties.largest_sequence >= sample.sequence) {
        tables.push_back(table);
      }
    }
    return tables;
  }

  bool HideInTables(const KeySample& sample) {
    const Lookup lookup(sample.key, latest_);
    return std::ranges::any_of(TablesAbove(sample), [&](const TableFile* table) {
      return HidesIn(*table, lookup, sample);
    });
  }

 private:
  static bool Hides(const Found& found, const KeySample& sample) {
    return found && found->kind != Kind::kMerge && found->sequence > sample.sequence;
  }

  // EntryWeigher has judged a version by the others in its own memtable, and a sample's weight
  // includes those.
  static bool HidesIn(const Memtable& memtable, const Lookup& lookup, const KeySample& sample) {
    if (!Hides(memtable.Find(lookup), sample)) {
      return false;
    }
    const Found own = memtable.Find(lookup.Within(sample.sequence));
    return !own || own->sequence != sample.sequence ||
           memtable.ranges().Newest(sample.key, lookup.reader) > sample.sequence;
  }

  bool HidesIn(const TableFile& table, const Lookup& lookup, const KeySample& sample) {
    if (table.opened() == nullptr) {
      const std::uint64_t open_bytes =
          table.meta().EstimatedOpenBytes() + table.meta().properties.dense.phrases_memory_bytes;
      cost_ += table.partitioned() == nullptr ? open_bytes : kFilterReadCost;
    }
    ReadContext context;  // The View keeps the table alive.
    context.SetFillCache(false);
    context.SetUncounted();
    const Found found = table.Find(lookup, context).value_or(std::nullopt);
    cost_ += found ? kBlockReadCost : 0;
    // A narrowed table still has the entries that a compaction has copied from it.
    return Hides(found, sample) || (found && found->sequence == sample.sequence);
  }

  const View& view_;
  const SequenceNumber latest_;
  std::vector<const SortedRun*> runs_;  // Newest first.
  std::uint64_t cost_ = 0;
};

void MarkHidden(double share, SampleWeight& weight) {
  weight.old_bytes += share * (weight.bytes - weight.old_bytes);
  weight.keys *= 1 - share;
}

// Returns the share of hidden samples among the nearest that were looked up.
double HiddenShareNear(std::size_t at, const std::map<std::size_t, bool>& looked_up) {
  constexpr int kOnEachSide = 3;
  auto first = looked_up.lower_bound(at);
  if (first != looked_up.end() && first->first == at) {
    return first->second ? 1 : 0;
  }
  auto end = first;
  for (int i = 0; i < kOnEachSide; ++i) {
    first = first == looked_up.begin() ? first : std::prev(first);
    end = end == looked_up.end() ? end : std::next(end);
  }
  const auto hidden = std::count_if(first, end, [](const auto& each) { return each.second; });
  return first == end
             ? 0
             : static_cast<double>(hidden) / static_cast<double>(std::distance(first, end));
}

}  // namespace

void MarkHiddenSamples(const View& view, SequenceNumber latest, std::uint64_t bytes_max,
                       std::span<KeySample> samples) {
  NewerVersions newer(view, latest);
  std::vector<KeySample*> unknown;
  for (KeySample& sample : samples) {
    if (newer.HideInMemory(sample)) {
      MarkHidden(1, sample.weight);
    } else if (!newer.TablesAbove(sample).empty()) {
      unknown.push_back(&sample);
    }
  }
  std::map<std::size_t, bool> looked_up;
  for (std::size_t gap = std::bit_floor(unknown.size()); gap > 0; gap /= 2) {
    for (std::size_t i = gap - 1; i < unknown.size() && newer.cost() < bytes_max; i += 2 * gap) {
      looked_up[i] = newer.HideInTables(*unknown[i]);
    }
  }
  for (std::size_t i = 0; i < unknown.size(); ++i) {
    MarkHidden(HiddenShareNear(i, looked_up), unknown[i]->weight);
  }
}

}  // namespace firn::server
