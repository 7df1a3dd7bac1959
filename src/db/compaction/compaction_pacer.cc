// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/compaction_pacer.h"

#include <algorithm>
#include <utility>

namespace firn {
namespace {

// An optional compaction works for at least kWorkBetweenRests, then rests kRestRatio times as long.
constexpr std::chrono::milliseconds kWorkBetweenRests{10};
constexpr int kRestRatio = 4;
// Bounds the delay of a cancellation.
constexpr std::chrono::milliseconds kSleepStep{2};
// Time spent working counts towards the rate, up to this much.
constexpr std::chrono::milliseconds kCreditMax{100};

}  // namespace

Result<void> CompactionPacer::Pause(std::uint64_t bytes_written) {
  Charge(bytes_written);
  setup_.scheduler().Yield();
  return CheckMayContinue();
}

Result<void> CompactionPacer::CheckMayContinue() const {
  if (is_cancelled()) {
    return Error{ErrorCode::kClosed, "the database was closed during a compaction"};
  }
  return background_error_.CheckWritable();
}

std::uint64_t CompactionPacer::CurrentRate() const {
  return is_unlimited_ ? 0 : setup_.live->background_bytes_per_second.load();
}

void CompactionPacer::Charge(std::uint64_t bytes) {
  const std::uint64_t rate = CurrentRate();
  if (rate == 0) {
    return;
  }
  const std::chrono::duration<double> cost(static_cast<double>(bytes) / static_cast<double>(rate));
  std::chrono::nanoseconds due;
  {
    MutexLock lock(mutex_);
    const std::chrono::nanoseconds now = setup_.Now();
    const bool is_new_rate = std::exchange(rate_, rate) != rate;
    paid_until_ = is_new_rate ? now : std::max(paid_until_, now - kCreditMax);
    due = paid_until_ += std::chrono::duration_cast<std::chrono::nanoseconds>(cost);
  }
  while (setup_.Now() < due && !is_cancelled() && CurrentRate() == rate) {
    setup_.scheduler().Pause(kSleepStep);
  }
}

void CompactionPacer::Rest(Rests& rests, const std::function<bool()>& must_hurry) {
  const std::chrono::nanoseconds now = setup_.Now();
  std::chrono::nanoseconds end;
  bool begins_rest = false;
  {
    MutexLock lock(mutex_);
    begins_rest = now - rests.works_since >= kWorkBetweenRests;
    if (begins_rest) {
      rests.works_since = now + (now - rests.works_since) * kRestRatio;
    }
    end = rests.works_since;
  }
  while (setup_.Now() < end && !is_cancelled() && !must_hurry()) {
    setup_.scheduler().Pause(kSleepStep);
  }
  if (begins_rest) {
    MutexLock lock(mutex_);
    rests.works_since = setup_.Now();
  }
}

}  // namespace firn
