// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/write_controller.h"

#include <algorithm>
#include <cmath>
#include <numeric>

namespace firn {
namespace {

using std::chrono::duration;
using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::nanoseconds;

// What writers may write while compactions clear their backlog, in multiples of the level-0 limit.
// Under a sustained load, about as much awaits compaction. More would take more space and slow
// down reads; less would throttle bursts earlier and make the rate less steady.
constexpr double kBytesPerBacklog = 5;
// Writers keep this share of the sustainable rate however large the backlog is, as after a bulk
// load without compactions.
constexpr double kLeastShare = 0.25;
constexpr double kRateMin = 1e6;
// The speed is averaged over the time that the backlog takes, which spans jobs of all kinds.
constexpr double kAveragingSecondsMin = 2;
// Writers fill the last memtable this much early. They then wait briefly for the flush, which
// leaves it the CPU and the disk, rather than the next flush for them.
constexpr nanoseconds kFlushLead = milliseconds(150);

// At the same rate, many short pauses affect more writes than a few long ones: 1 in 1,000 writes of
// 420 bytes paused for 1 ms, but 1 in 50 writes of 1 KB for 0.25 ms. Pauses are therefore long
// enough to be rare. If records are too large for that, they pause briefly and often instead.
// Delays above kLongestPause are split, unless a single record costs more, because all records
// might be that large.
constexpr int kWritesForAPause = 1500;
constexpr nanoseconds kRarePauseMin = milliseconds(4);
constexpr nanoseconds kFrequentPause = microseconds(250);
constexpr nanoseconds kLongestPause = milliseconds(20);
constexpr nanoseconds kLongestPauseOfLargeRecords = std::chrono::seconds(1);

}  // namespace

WriteController::Job::Job(WriteController& controller, const CompactionPlan& plan)
    : controller_(controller) {
  Progress progress{.target_level = static_cast<std::size_t>(plan.target_level),
                    .input_bytes = std::max(1.0, static_cast<double>(plan.input_bytes()))};
  for (const CompactionInput& input : plan.inputs) {
    if (input.level != plan.target_level) {
      for (const auto& table : input.tables) {
        const auto bytes = static_cast<double>(table->meta().quick_bytes());
        bytes_above_[table->meta().name.number] = bytes;
        progress.above.bytes[static_cast<std::size_t>(input.level)] += bytes;
        progress.above.level0_tables += input.level == 0 ? 1 : 0;
      }
    }
  }
  MutexLock lock(controller.mutex_);
  controller.Measure(0);
  progress_ = controller.jobs_.insert(controller.jobs_.end(), progress);
}

WriteController::Job::~Job() {
  MutexLock lock(controller_.mutex_);
  controller_.Measure(0);
  controller_.jobs_.erase(progress_);
  controller_.UpdateLimit();
}

void WriteController::Job::NoteRead(std::uint64_t bytes) {
  MutexLock lock(controller_.mutex_);
  progress_->bytes_read += static_cast<double>(bytes);
  controller_.Measure(static_cast<double>(bytes));
  controller_.UpdateLimit();
}

void WriteController::Job::NoteInstalled(const VersionEdit& step) {
  MutexLock lock(controller_.mutex_);
  const auto count_removed = [this](int level, const TableName& table, double sign) {
    if (const auto found = bytes_above_.find(table.number); found != bytes_above_.end()) {
      progress_->removed.bytes[static_cast<std::size_t>(level)] += sign * found->second;
      progress_->removed.level0_tables += level == 0 ? sign : 0;
    }
  };
  for (const VersionEdit::Removed& removed : step.removed) {
    count_removed(removed.level, removed.table, 1);
  }
  for (const VersionEdit::Added& added : step.added) {
    if (added.table.is_narrowed()) {
      count_removed(added.level, added.table.name, -1);
    } else if (!added.table.name.is_blob_file()) {
      progress_->bytes_installed += static_cast<double>(added.table.quick_bytes());
    }
  }
  controller_.UpdateLimit();
}

void WriteController::SetSizes(const LevelSizes& sizes) {
  MutexLock lock(mutex_);
  Measure(0);
  sizes_ = sizes;
  UpdateLimit();
}

void WriteController::SetLimits(const LevelLimits& limits) {
  MutexLock lock(mutex_);
  limits_ = limits;
}

// Without a backlog, jobs rest or leave threads idle, which says nothing about their speed.
void WriteController::Measure(double bytes_read) {
  const nanoseconds now = clock_.Now();
  const double seconds = duration<double>(now - std::exchange(measured_at_, now)).count();
  if (backlog_.bytes > 0 && !jobs_.empty()) {
    const double window =
        std::max(kAveragingSecondsMin, backlog_.bytes * busy_seconds_ / std::max(bytes_read_, 1.0));
    const double kept = std::exp(-seconds / window);
    bytes_read_ = kept * bytes_read_ + bytes_read;
    busy_seconds_ = kept * busy_seconds_ + seconds;
  }
}

LevelSizes WriteController::CurrentSizes() const {
  LevelSizes sizes = sizes_;
  for (const Progress& job : jobs_) {
    const double done = std::min(1.0, job.bytes_read / job.input_bytes);
    // A narrowed table counts in full, so the keys of installed steps are in both levels.
    const double arrived = done - std::min(done, job.bytes_installed / job.input_bytes);
    for (std::size_t level = 0; level < job.target_level; ++level) {
      const double gone = done * job.above.bytes[level] - job.removed.bytes[level];
      sizes.bytes[level] -= std::clamp(gone, 0.0, sizes.bytes[level]);
      sizes.bytes[job.target_level] += arrived * job.above.bytes[level];
    }
    sizes.level0_tables -=
        std::max(0.0, done * job.above.level0_tables - job.removed.level0_tables);
  }
  return sizes;
}

void WriteController::UpdateLimit() {
  backlog_ = BacklogOf(CurrentSizes(), limits_);
  limit_ = flush_limit_;
  if (backlog_.bytes > 0) {
    const double speed = bytes_read_ / busy_seconds_;
    const double allowed = kBytesPerBacklog * static_cast<double>(limits_.MaxBytes(0));
    const double rate = std::max({speed * allowed / backlog_.bytes,
                                  speed * kLeastShare / backlog_.bytes_per_flushed_byte, kRateMin});
    if (!limit_ || rate < limit_->bytes_per_second) {
      limit_ = {.bytes_per_second = rate, .cause = backlog_.cause};
    }
  }
  under_pressure_.store(limit_.has_value(), std::memory_order_relaxed);
}

void WriteController::NoteFlushed(nanoseconds took) {
  MutexLock lock(mutex_);
  // Expecting another slow flush would waste time if it is fast; the opposite costs only a stall.
  flush_took_ = std::min(took, std::exchange(last_flush_took_, took));
  flush_limit_.reset();
  UpdateLimit();
}

void WriteController::EndFlushLimit() {
  MutexLock lock(mutex_);
  flush_limit_.reset();
  UpdateLimit();
}

void WriteController::NoteStall() {
  MutexLock lock(mutex_);
  held_at_ = clock_.Now();
}

// The first memtables of a burst are not paced, because it may end before it runs out of memory.
void WriteController::NoteLastMemtable(std::uint64_t user_bytes) {
  MutexLock lock(mutex_);
  if (flush_took_ > kFlushLead && held_at_ && clock_.Now() - *held_at_ < flush_took_) {
    const double rate =
        static_cast<double>(user_bytes) / duration<double>(flush_took_ - kFlushLead).count();
    flush_limit_ = {.bytes_per_second = std::max(rate, kRateMin), .cause = DelayCause::kMemtables};
    UpdateLimit();
  }
}

// The room lasts another flush, so writers slow down instead of stopping. That leaves no
// flush idle, because a full memtable awaits the next one.
void WriteController::NoteRoomLeft(double share, std::uint64_t user_bytes) {
  constexpr double kShareMin = 0.125;
  MutexLock lock(mutex_);
  if (flush_took_ > kLongestPause && user_bytes > 0) {
    const double rate = std::max(share, kShareMin) * static_cast<double>(user_bytes) /
                        duration<double>(flush_took_).count();
    flush_limit_ = {.bytes_per_second = std::max(rate, kRateMin), .cause = DelayCause::kMemtables};
    UpdateLimit();
  }
}

nanoseconds WriteController::Limit::CostOf(std::uint64_t bytes) const {
  return nanoseconds(
      static_cast<std::int64_t>(static_cast<double>(bytes) / bytes_per_second * 1e9));
}

std::optional<WriteController::Delay> WriteController::ChargeInBursts(std::uint64_t bytes) {
  constexpr nanoseconds kBurst = milliseconds(50);
  const nanoseconds now = clock_.Now();
  MutexLock lock(mutex_);
  if (!limit_) {
    return std::nullopt;
  }
  next_free_ = std::min(std::max(next_free_, now) + limit_->CostOf(bytes),
                        now + kLongestPauseOfLargeRecords);
  const nanoseconds wait = next_free_ - now - kBurst;
  return wait < kBurst / 2 ? std::nullopt : std::optional(Delay{wait, limit_->cause});
}

std::optional<WriteController::Delay> WriteController::Charge(std::uint64_t bytes) {
  const nanoseconds now = clock_.Now();
  MutexLock lock(mutex_);
  if (!limit_) {
    return std::nullopt;
  }
  const nanoseconds cost = limit_->CostOf(bytes);
  // A writer that wakes up late makes up for it. One that was idle earns nothing.
  next_free_ = (now - next_free_ > kLongestPause ? now : next_free_) + cost;
  const nanoseconds wait = next_free_ - now;
  const nanoseconds rare = std::max(kRarePauseMin, kWritesForAPause * cost);
  if (wait < (rare <= kLongestPause ? rare : kFrequentPause)) {
    return std::nullopt;
  }
  if (limit_->cause == DelayCause::kMemtables) {
    held_at_ = now;
  }
  return Delay{
      .duration = std::min(wait, std::clamp(cost, kLongestPause, kLongestPauseOfLargeRecords)),
      .cause = limit_->cause};
}

}  // namespace firn
