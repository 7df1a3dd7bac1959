// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/work_budget.h"

#include <algorithm>
#include <utility>

#include "base/backoff.h"
#include "db/compaction/settling.h"

namespace firn {
namespace {

constexpr double kEarnedBytesPerSecond = 4 << 20;
constexpr std::chrono::minutes kSettlingAge{1};

}  // namespace

bool WorkBudget::Earn(std::chrono::nanoseconds now, std::uint64_t user_bytes, double load,
                      const Version& version) {
  const bool was_overdrawn = is_overdrawn();
  const TableNumber settled_below = settles_below();
  const auto written = static_cast<double>(user_bytes - std::exchange(user_bytes_, user_bytes));
  if (load == 0 || load_ == 0) {
    bytes_ = 0;  // Savings would all be spent just as the next load begins.
  } else {
    const bool is_first = now_ == std::chrono::nanoseconds::min();
    const double seconds = is_first ? 0 : std::chrono::duration<double>(now - now_).count();
    bytes_ = std::min(bytes_max_, bytes_ + written / 2 + kEarnedBytesPerSecond * seconds / load_);
  }
  now_ = now;
  const bool has_load_fallen = load < std::exchange(load_, load);
  if (has_load_fallen && load == 0) {
    retry_at_ = now;  // The load that caused the cancellations has ended.
  }
  if (now >= next_aging()) {
    aged_at_ = now;
    old_below_ = std::exchange(aging_below_, NumberAboveFilesOf(version));
  }
  return has_load_fallen || was_overdrawn != is_overdrawn() || settles_below() > settled_below;
}

void WorkBudget::NoteSettlingCancelled(std::chrono::nanoseconds now) {
  retry_delay_ =
      ExponentialBackoff{std::chrono::seconds(1), std::chrono::minutes(5)}.Next(retry_delay_);
  retry_at_ = now + retry_delay_;
}

TableNumber WorkBudget::settles_below() const {
  if (now_ < retry_at_ || (load_ > 0 && bytes_ < bytes_max_)) {
    return {};
  }
  return load_ > 0 ? old_below_ : TableNumber{UINT64_MAX};
}

std::chrono::nanoseconds WorkBudget::next_aging() const {
  return aged_at_ + std::chrono::ceil<std::chrono::nanoseconds>(load_ * kSettlingAge);
}

std::chrono::nanoseconds WorkBudget::next_change() const {
  const auto retry = now_ < retry_at_ ? retry_at_ : std::chrono::nanoseconds::max();
  if (load_ == 0) {
    return retry;
  }
  const double missing = (is_overdrawn() ? 0 : bytes_max_) - bytes_;
  const auto refill = std::chrono::ceil<std::chrono::milliseconds>(
      std::chrono::duration<double>(missing * load_ / kEarnedBytesPerSecond));
  return std::min({retry, next_aging(), missing > 0 ? now_ + refill : retry});
}

}  // namespace firn
