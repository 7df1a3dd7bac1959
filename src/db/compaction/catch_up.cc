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

}  // namespace

CatchUp::CatchUp(const Version& found, const LevelLimits& limits, SequenceNumber sequence)
    : limits_(limits.For(found)),
      sequence_(sequence),
      inherited_below_(NumberAboveFilesOf(found)),
      was_level0_full_(Fullness(found, 0, limits_) >= 1) {}

bool CatchUp::Earn(std::uint64_t bytes, SequenceNumber last) {
  const std::uint64_t earned = kAllowedBytesPerWritten * bytes;
  const std::uint64_t writes = std::max<std::uint64_t>(1, last.value - sequence_.value);
  const std::uint64_t before = earned / writes * sequence_.value;  // May wrap around.
  const std::uint64_t passed = std::bit_floor(before ^ (before + earned));
  has_written_ = bytes > 0;
  const bool is_due = (was_level0_full_ && has_written_) ||
                      (passed >= kInstalmentBytes && inherited_below_ != TableNumber{});
  bytes_left_ = is_due ? std::max(earned, kInstalmentBytes) : 0;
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
         (is_disk_nearly_full || has_expired || (has_written_ && has_deletes));
}

// Without a limit, one get would pay for all that has expired in a large store.
bool CatchUp::TrySpendOnSpace(const Decision& decision) {
  constexpr std::uint64_t kSpaceAllowanceBytes = std::uint64_t{256} << 20;
  return std::exchange(spent_on_space_, spent_on_space_ + WorkOf(decision)) < kSpaceAllowanceBytes;
}

void CatchUp::RefundLastJob() {
  bytes_left_ += last_job_bytes_ - std::min(last_job_bytes_, kJobBytesMin);
}

bool CatchUp::TrySpend(const Decision& decision, const Version& version) {
  last_job_bytes_ = 0;
  if (was_level0_full_ && has_written_ && Fullness(version, 0, limits_) >= 1 &&
      HasInherited(version.tables(0))) {
    return true;
  }
  const CompactionPlan& plan = decision.plan;
  const BlobFile* const blob = version.blobs().Find(plan.blob_file);
  const bool is_inherited = plan.inputs.empty() ? blob != nullptr && HasInherited({blob->file})
                                                : HasInherited(plan.inputs.front().tables);
  const std::uint64_t bytes = WorkOf(decision);
  if (!is_inherited || bytes_left_ == 0 || bytes > job_bytes_max_) {
    return false;
  }
  last_job_bytes_ = std::min(bytes_left_, bytes);
  bytes_left_ -= last_job_bytes_;
  return true;
}

bool CatchUp::HasInherited(const TableList& tables) const {
  return std::ranges::any_of(
      tables, [this](const auto& table) { return table->meta().name.number < inherited_below_; });
}

}  // namespace firn
