// SPDX-License-Identifier: Apache-2.0
#include "base/clock.h"

#include <sys/timex.h>

#include <ctime>
#include <fstream>
#include <string>

#include "base/hash.h"

namespace firn {

std::chrono::nanoseconds MonotonicClock::SinceBoot() const {
#ifdef __APPLE__
  constexpr clockid_t kClock = CLOCK_MONOTONIC;  // There it counts the time asleep.
#else
  constexpr clockid_t kClock = CLOCK_BOOTTIME;
#endif
  timespec now{};
  ::clock_gettime(kClock, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

std::uint64_t MonotonicClock::BootId() const {
  std::ifstream file("/proc/sys/kernel/random/boot_id");
  std::string id;
  return std::getline(file, id) ? Hash64(id) : 0;
}

bool MonotonicClock::IsSynchronized() const {
  timex state{};
  return ::ntp_adjtime(&state) >= 0 && (state.status & STA_UNSYNC) == 0;
}

}  // namespace firn
