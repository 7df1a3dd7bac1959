// SPDX-License-Identifier: Apache-2.0
#include "db/version/confirmed_clock.h"

#include <algorithm>

namespace firn {
namespace {

// The clocks are read one after the other, and the wall clock is coarse.
constexpr std::chrono::milliseconds kClockTolerance{500};

std::chrono::milliseconds MonotonicMilliseconds(const Clock& clock) {
  return std::chrono::floor<std::chrono::milliseconds>(clock.Now());
}

}  // namespace

ConfirmedClock::ConfirmedClock(const Clock& clock, const ClockRecord& stored) : clock_(clock) {
  const UnixTime wall = clock.UnixNow();
  const bool confirms = stored.unconfirmed <= wall - kConfirmAfter;
  steady_since_ = MonotonicMilliseconds(clock);
  steady_offset_ = wall - steady_since_;
  confirmed_offset_ =
      std::max(stored.confirmed, confirms ? stored.unconfirmed : UnixTime{0}) - steady_since_;
  unconfirmed_ = confirms ? wall : stored.unconfirmed;
}

std::pair<UnixTime, UnixTime> ConfirmedClock::Observe() {
  const UnixTime wall = clock_.UnixNow();
  const std::chrono::milliseconds now = MonotonicMilliseconds(clock_);
  const UnixTime offset = wall - now;
  if (std::chrono::abs(offset - steady_offset_) > kClockTolerance) {
    steady_offset_ = offset;
    steady_since_ = now;
  } else if (now - steady_since_ >= kConfirmAfter) {
    confirmed_offset_ = steady_offset_;
  }
  if (offset + kClockTolerance < confirmed_offset_) {  // The wall clock stepped back.
    confirmed_offset_ = offset;
  }
  const UnixTime confirmed = std::min(wall, now + confirmed_offset_);
  if (unconfirmed_ <= confirmed || unconfirmed_ > wall) {
    unconfirmed_ = wall;
  }
  return {wall, confirmed};
}

UnixTime ConfirmedClock::Now() {
  MutexLock lock(mutex_);
  const auto [wall, confirmed] = Observe();
  return wall - confirmed <= kClockTolerance ? wall : confirmed;
}

ClockRecord ConfirmedClock::Record() {
  MutexLock lock(mutex_);
  const UnixTime confirmed = Observe().second;
  return {.confirmed = confirmed, .unconfirmed = unconfirmed_};
}

}  // namespace firn
