// SPDX-License-Identifier: Apache-2.0
//
// Marks a thread while it runs a timer task. All timers share one thread, so a timer task only
// schedules work. The simulated scheduler and file systems abort if it does more.
#pragma once

#include <utility>

#include "base/check.h"

namespace firn {

class TimerScope {
 public:
  TimerScope() : was_active_(std::exchange(is_active_, true)) {}
  ~TimerScope() { is_active_ = was_active_; }
  TimerScope(const TimerScope&) = delete;
  TimerScope& operator=(const TimerScope&) = delete;

  // Call before anything that may block.
  static void CheckOutside() {
    FIRN_CHECK(!is_active_, "a timer task must not wait or use a file: submit the work to a lane");
  }

 private:
  static inline thread_local bool is_active_ = false;
  const bool was_active_;
};

}  // namespace firn
