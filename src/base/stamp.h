// SPDX-License-Identifier: Apache-2.0
//
// The time of a write, as the sole writer or the leader assigns it. Stamps never decrease, although
// wall clocks jump: each step of the clock starts a new era.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>

#include "base/clock.h"

namespace firn {

using StampTime = std::chrono::microseconds;  // Since the Unix epoch, rounded down.

struct Stamp {
  friend auto operator<=>(const Stamp&, const Stamp&) = default;

  std::uint64_t era = 0;  // 0 if no Stamper has assigned the time.
  StampTime time{0};
};

// Not thread-safe. The caller's lock must also order what is stamped.
class Stamper {
 public:
  explicit Stamper(const Clock& clock) : clock_(clock) {}

  // Continues after a stamp of an earlier open or of another leader, unless it is already beyond.
  void Follow(Stamp stamp) {
    if (stamp > last_) {
      last_ = stamp;
      offset_.reset();
    }
  }

  Stamp Next() {
    StampTime now = clock_.ExactUnixNow();
    if (offset_ && last_.time <= now && now - last_.time < std::chrono::milliseconds(1)) {
      last_.time = now;
      return last_;
    }
    std::chrono::nanoseconds offset = now - clock_.Now();
    if (HasStepped(offset)) {  // Or the thread was paused between the two clocks.
      now = clock_.ExactUnixNow();
      offset = now - clock_.Now();
    }
    const bool starts_era = last_.era == 0 || now < last_.time || HasStepped(offset);
    last_ = {.era = last_.era + (starts_era ? 1 : 0), .time = now};
    offset_ = offset;
    return last_;
  }

 private:
  // NTP slews both clocks alike, so only a step changes their distance.
  bool HasStepped(std::chrono::nanoseconds offset) const {
    return offset_ && std::chrono::abs(offset - *offset_) > std::chrono::seconds(1);
  }

  const Clock& clock_;
  Stamp last_;
  std::optional<std::chrono::nanoseconds> offset_;  // From the monotonic clock, when last compared.
};

}  // namespace firn
