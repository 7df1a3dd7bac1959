// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/cold_timing.h"

#include <algorithm>
#include <bit>

#include "db/version/version.h"

namespace firn {

ColdTiming::ColdTiming(const Version& found, const LevelLimits& limits, Time now)
    : limits_(limits) {
  constexpr std::uint64_t kLevel0BytesPerSecond = 8 << 20;
  constexpr std::uint64_t kDelaySecondsMax = 120;
  const std::uint64_t bytes = found.bytes(0);
  if (bytes >= kLevel0BytesPerSecond && limits.For(found).is_tiered) {
    const std::uint64_t step = std::bit_floor(bytes) / 4;
    retry_after_bytes_ = step - bytes % step;
    retry_at_ =
        now + std::chrono::seconds(std::min(bytes / kLevel0BytesPerSecond, kDelaySecondsMax));
  }
}

bool ColdTiming::Observe(Time now, std::uint64_t written_bytes, const WriteRate& rate,
                         const Version& version) {
  constexpr std::chrono::seconds kRest{10};
  constexpr double kThrottledFullness = 2;  // From here on, level 0 slows writers down.
  if (is_backing_off() && Fullness(version, 0, limits_.For(version)) >= kThrottledFullness) {
    retry_at_ = std::min<Time>(retry_at_, now + std::chrono::seconds(1));
  }
  const bool retries =
      is_backing_off() && (now >= retry_at_ || written_bytes >= retry_after_bytes_);
  if (retries) {
    retry_at_ = Time::max();
  }
  const bool was_at_rest = is_at_rest_;
  rests_at_ =
      limits_.has_small_flushes && rate.is_idle() ? std::min(rests_at_, now + kRest) : Time::max();
  is_at_rest_ = now >= rests_at_;
  return retries || (is_at_rest_ && !was_at_rest);
}

ColdTiming::Time ColdTiming::next_change() const {
  return std::min(retry_at_, is_at_rest_ ? Time::max() : rests_at_);
}

}  // namespace firn
