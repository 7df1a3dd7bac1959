// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/local_limit.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <ranges>
#include <string_view>
#include <utility>

#include "base/read_context.h"
#include "db/compaction/plan_fitter.h"
#include "db/compaction/stack_picker.h"
#include "db/version/local_read_scope.h"

namespace firn {
namespace {

// Estimates how much the tables of a plan's target level grow.
class TargetGrowth {
 public:
  explicit TargetGrowth(const SortedRun& targets) : targets_(targets) {}

  void AddNewKeysOf(const TableFile& upper) {
    const TableSample sample = upper.ReadSample().value_or(TableSample{});
    for (const SampledEntry& entry : sample.entries) {
      const TableFile* const target = targets_.TableFor(entry.key);
      const bool is_inside = target != nullptr && target->meta().smallest_key() <= entry.key;
      if (!is_inside || !IsOverwritten(*target, entry.key)) {
        const std::uint64_t bytes = upper.meta().bytes() / sample.entries.size();
        total_ += bytes;
        if (is_inside) {  // Between two targets, a part can end anywhere.
          largest_ = std::max(largest_, by_target_[target] += bytes);
        }
      }
    }
  }

  std::uint64_t total() const { return total_; }
  std::uint64_t largest() const { return largest_; }

 private:
  // A key that passes the filter of a cold table counts without a download.
  static bool IsOverwritten(const TableFile& target, std::string_view key) {
    const LocalReadScope local;
    ReadContext context;
    context.SetFillCache(false);
    context.SetUncounted();
    const Result<Found> found = target.Find(Lookup(key, kSequenceMax), context);
    return !found || found->has_value();
  }

  const SortedRun& targets_;
  std::map<const TableFile*, std::uint64_t> by_target_;
  std::uint64_t total_ = 0;
  std::uint64_t largest_ = 0;
};

std::uint64_t EstimatedOutputBytes(const CompactionPlan& plan, const Version& version) {
  TargetGrowth growth(version.sorted_level(plan.target_level));
  std::uint64_t target_bytes = 0;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      if (input.level == plan.target_level) {
        target_bytes += table->meta().bytes();
      } else {
        growth.AddNewKeysOf(*table);
      }
    }
  }
  return target_bytes + growth.total();
}

// Keeps the oldest tables of level 0 that add at most `growth_max` to any table of level 1.
CompactionPlan WithSmallParts(CompactionPlan plan, const Version& version,
                              std::uint64_t growth_max) {
  TargetGrowth growth(version.sorted_level(1));
  std::uint64_t bytes = 0;
  for (const auto& table : plan.inputs.front().tables | std::views::reverse) {
    growth.AddNewKeysOf(*table);
    if (growth.largest() > growth_max) {
      return OldestOf(plan, version, bytes);
    }
    bytes += table->meta().bytes();
  }
  return plan;
}

}  // namespace

bool FitsLocalLimit(const CompactionPlan& plan, const DiskShares& shares) {
  return plan.input_bytes() <= shares.uninstalled_bytes();
}

// No part is installed after a merge operand (I-C8), so a smaller plan would not help there.
CompactionPlan FitToLocalLimit(CompactionPlan plan, const Version& version,
                               const DiskShares& shares) {
  const int level = plan.inputs.front().level;
  if (FitsLocalLimit(plan, shares) || level == plan.target_level || plan.holds_operands()) {
    return plan;
  }
  if (level + 1 < plan.target_level) {
    return EstimatedOutputBytes(plan, version) <= shares.uninstalled_bytes()
               ? std::move(plan)
               : TopOfStack(std::move(plan), version);
  }
  if (level == 0) {
    plan =
        WithSmallParts(std::move(plan), version, shares.uninstalled_bytes() - shares.table_bytes());
  }
  plan.kind = PlanKind::kRewriteInParts;
  FitToStacks(plan, version);
  return plan;
}

}  // namespace firn
