// SPDX-License-Identifier: Apache-2.0
//
// The time up to which expired data may be removed for good. Readers follow the wall clock at once,
// but a wall clock that is briefly ahead must destroy nothing. So this clock advances with the
// monotonic clock, and follows a forward step of the wall clock only once the two have kept pace
// for kConfirmAfter. It is never ahead of the wall clock.
//
// Time that passed while the database was closed is such a step. A process that ends sooner cannot
// confirm it, so its reading is stored, and a later open confirms it if the wall clock is then at
// least kConfirmAfter further. Thread-safe.
#pragma once

#include <chrono>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "db/version/superblock.h"

namespace firn {

class ConfirmedClock {
 public:
  static constexpr std::chrono::minutes kConfirmAfter{10};

  // `stored` is the last Record of an earlier process, or zeros if there is none.
  ConfirmedClock(const Clock& clock, const ClockRecord& stored);

  // Also compares the two clocks, so call it regularly.
  UnixTime Now();
  ClockRecord Record();

 private:
  // Returns the wall clock, and the confirmed time.
  std::pair<UnixTime, UnixTime> Observe() FIRN_REQUIRES(mutex_);

  const Clock& clock_;
  Mutex mutex_;
  // An offset is a wall clock reading minus the monotonic one.
  UnixTime confirmed_offset_ FIRN_GUARDED_BY(mutex_);
  UnixTime steady_offset_ FIRN_GUARDED_BY(mutex_);
  std::chrono::milliseconds steady_since_ FIRN_GUARDED_BY(mutex_);
  UnixTime unconfirmed_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
