// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/catch_up.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "db/compaction/settling.h"
#include "db/tree/view.h"

namespace firn {
namespace {

constexpr std::uint64_t kAllowedBytesPerWritten = 8;
// A byte passes all levels at about this cost, for each multiple of its limit that level 0 holds.
constexpr double kAllowedBytesPerWrittenIfBehind = 16;
constexpr double kCountedFullnessMax = 4;
// A run that is killed keeps its steps, so the first is short.
constexpr std::uint64_t kFirstStepBytesMin = 4 << 20;
// Runs save up at least this much, so most small ones do not even look for work.
constexpr std::uint64_t kInstalmentBytes = std::uint64_t{16} << 20;
// Stands for the syncs of a job.
constexpr std::uint64_t kJobBytesMin = 256 << 10;

// Dense tables take no less time than quick ones.
std::uint64_t WorkOf(const Decision& decision) {
  const CompactionPlan& plan = decision.plan;
  std::uint64_t bytes = 0;
  if (plan.kind != PlanKind::kTrivialMove && plan.kind != PlanKind::kDeleteOnly) {
    for (const CompactionInput& input : plan.inputs) {
      for (const auto& table : input.tables) {
        bytes += table->meta().quick_bytes();
      }
    }
  }
  return std::max({bytes, static_cast<std::uint64_t>(decision.cost), kJobBytesMin});
}

bool ContinuesAJob(const CompactionPlan& plan) {
  return !plan.inputs.empty() && std::ranges::any_of(plan.inputs.front().tables, IsUnfinished);
}

}  // namespace

CatchUp::CatchUp(const Version& found, const LevelLimits& limits, SequenceNumber sequence)
    : limits_(limits.For(found)),
      sequence_(sequence),
      inherited_below_(NumberAboveFilesOf(found)),
      level0_fullness_(Fullness(found, 0, limits_)),
      was_level0_unfinished_(!UnfinishedInLevel0(found).empty()),
      was_any_unfinished_(std::ranges::any_of(found.AllFiles(), IsUnfinished)) {}

bool CatchUp::Earn(std::uint64_t bytes, SequenceNumber last) {
  const std::uint64_t earned = kAllowedBytesPerWritten * bytes;
  const std::uint64_t writes = std::max<std::uint64_t>(1, last.value - sequence_.value);
  const std::uint64_t before = earned / writes * sequence_.value;  // May wrap around.
  const std::uint64_t passed = std::bit_floor(before ^ (before + earned));
  written_bytes_ = bytes;
  const bool is_behind = level0_fullness_ >= 1 || was_level0_unfinished_;
  const bool is_due = ((is_behind || was_any_unfinished_) && bytes > 0) ||
                      (passed >= kInstalmentBytes && inherited_below_ != TableNumber{});
  const auto needed =
      static_cast<std::uint64_t>(static_cast<double>(bytes) * kAllowedBytesPerWrittenIfBehind *
                                 std::clamp(level0_fullness_, 1.0, kCountedFullnessMax));
  bytes_left_ = is_due ? std::max(is_behind ? needed : earned, kInstalmentBytes) : 0;
  job_bytes_max_ = std::max(bytes_left_, passed);
  return is_due;
}

bool CatchUp::MayFreeSpace(const View& view, UnixTime now, bool is_disk_nearly_full) const {
  // A frozen memtable may hold deletes too.
  bool has_deletes = view.active->tombstone_count() > 0 || !view.active->ranges().empty() ||
                     !view.frozen_newest_first.empty() || !view.version->range_tombstones().empty();
  bool has_expired = false;
  view.version->ForEachTable([&](int, const TableMeta& table) {
    has_deletes |=
        table.properties.tombstone_count > 0 && table.properties.largest_sequence > sequence_;
    has_expired |= table.half_expired_at.count() > 0 && table.half_expired_at <= now;
  });
  return inherited_below_ != TableNumber{} &&
         (is_disk_nearly_full || has_expired || (written_bytes_ > 0 && has_deletes));
}

// Without a limit, one get would pay for all that has expired in a large store.
std::optional<StepLimits> CatchUp::TrySpendOnSpace(const Decision& decision) {
  constexpr std::uint64_t kSpaceAllowanceBytes = std::uint64_t{256} << 20;
  const std::uint64_t bytes = WorkOf(decision);
  const std::uint64_t spent = std::exchange(spent_on_space_, spent_on_space_ + bytes);
  if (spent >= kSpaceAllowanceBytes) {
    return std::nullopt;
  }
  return StepsWithin(kSpaceAllowanceBytes - spent, bytes);
}

// A run with a time limit must get through such a job, and have allowance left to move tables down.
std::uint64_t CatchUp::CombinedBytesMax() const {
  return std::min(bytes_left_ / 2, std::max(kFirstStepBytesMin, 4 * written_bytes_));
}

void CatchUp::RefundLastJob() {
  bytes_left_ += last_job_bytes_ - std::min(last_job_bytes_, kJobBytesMin);
}

std::optional<StepLimits> CatchUp::TrySpend(const Decision& decision, const Version& version) {
  last_job_bytes_ = 0;
  const CompactionPlan& plan = decision.plan;
  const BlobFile* const blob = version.blobs().Find(plan.blob_file);
  const bool is_inherited = plan.inputs.empty() ? blob != nullptr && HasInherited({blob->file})
                                                : HasInherited(plan.inputs.front().tables);
  const bool is_level0_waiting = (level0_fullness_ >= 1 || was_level0_unfinished_) &&
                                 Fullness(version, 0, limits_) >= 1 &&
                                 HasInherited(version.tables(0));
  const std::uint64_t bytes = WorkOf(decision);
  const bool may_start =
      is_level0_waiting || (is_inherited && (bytes <= job_bytes_max_ || ContinuesAJob(plan)));
  if (bytes_left_ == 0 || !may_start) {
    return std::nullopt;
  }
  const StepLimits steps = StepsWithin(bytes_left_, bytes);
  last_job_bytes_ = std::min(bytes_left_, bytes);
  bytes_left_ -= last_job_bytes_;
  return steps;
}

// A small rest is not worth leaving to another run, nor a very short step its syncs.
StepLimits CatchUp::StepsWithin(std::uint64_t allowance, std::uint64_t job_bytes) const {
  const std::uint64_t total = std::max(allowance, kFirstStepBytesMin);
  return {.first_bytes = std::max(kFirstStepBytesMin, written_bytes_),
          .total_bytes = job_bytes <= total + total / 4 ? UINT64_MAX : total};
}

bool CatchUp::HasInherited(const TableList& tables) const {
  return std::ranges::any_of(
      tables, [this](const auto& table) { return table->meta().name.number < inherited_below_; });
}

}  // namespace firn
