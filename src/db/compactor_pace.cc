// SPDX-License-Identifier: Apache-2.0
//
// How fast merges go: they let flushes through, rest where they are early, and keep to the limit
// that the user has set.
#include <algorithm>

#include "base/check.h"
#include "db/compactor.h"

namespace firn {
namespace {

// A merge before its time works for so long at least, and then rests as many times as long.
constexpr std::chrono::milliseconds kStretch{10};
constexpr int kRestsPerStretch = 4;
// Flushes, and whoever ends the rest, wait for so long at most.
constexpr std::chrono::milliseconds kNap{2};

}  // namespace

Result<void> Compactor::Pause(Lane lane, IdleThrottle* throttle) {
  if (ends_soon_.load(std::memory_order_relaxed)) {
    return Error{ErrorCode::kClosed, "the database was closed while it compacted"};
  }
  if (lane == Lane::kFlush) {
    flusher_.WritePending();  // Writers wait for flushes, which would otherwise queue behind us.
  }
  if (throttle != nullptr) {
    Throttle(*throttle);
  }
  return background_error_.CheckWritable();
}

// Flushes go on meanwhile, and whoever ends the merge waits for a nap at most.
void Compactor::HoldToRate(Lane lane, std::uint64_t written, std::chrono::nanoseconds since) {
  const std::uint64_t rate = setup_.live->background_bytes_per_second;
  if (rate == 0) {
    return;
  }
  const auto due = std::chrono::nanoseconds(
      static_cast<std::int64_t>(1e9 * static_cast<double>(written) / static_cast<double>(rate)));
  while (setup_.Now() - since < due && !ends_soon_.load(std::memory_order_relaxed) &&
         setup_.live->background_bytes_per_second == rate) {
    setup_.scheduler().Pause(std::min<std::chrono::nanoseconds>(kNap, due));
    if (lane == Lane::kFlush) {
      flusher_.WritePending();
    }
  }
}

// Who writes again has a better use for the processors than a merge that nobody needs yet.
void Compactor::Throttle(IdleThrottle& throttle) {
  const auto now = setup_.Now();
  const auto worked = now - throttle.works_since;
  if (worked < kStretch) {
    return;
  }
  while (setup_.Now() - now < worked * kRestsPerStretch && !MustRunFast()) {
    setup_.scheduler().Pause(kNap);
    flusher_.WritePending();
  }
  throttle.works_since = setup_.Now();
  throttle.rested += throttle.works_since - now;
}

// Whether somebody waits for the merge of level 0 that runs, or nobody for the processors.
bool Compactor::MustRunFast() const {
  MutexLock lock(mutex_);
  return idle_ || stopped_ || manual_ > 0 || ends_soon_.load(std::memory_order_relaxed) ||
         IsLevel0Full();
}

bool Compactor::IsLevel0Full() const { return Fullness(*tree_.version(), 0, setup_.limits) >= 1; }

}  // namespace firn
