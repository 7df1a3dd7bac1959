// SPDX-License-Identifier: Apache-2.0
//
// The time for which a client lets a follower forward its writes, because it has no working address
// of the leader. The first write afterwards gets a redirect, which makes the client look again. An
// election is over soon, whereas a firewall stays, so each period is twice as long as the last.
// Not thread-safe.
#pragma once

#include <chrono>

#include "base/backoff.h"

namespace firn::client {

class Forwarding {
 public:
  bool IsOn(std::chrono::nanoseconds now) const { return now < until_; }
  void Begin(std::chrono::nanoseconds now) {
    if (!IsOn(now)) {
      period_ = kPeriods.Next(period_);
      until_ = now + period_;
    }
  }
  void End() { *this = {}; }

 private:
  static constexpr ExponentialBackoff kPeriods{std::chrono::seconds(1), std::chrono::seconds(30)};

  std::chrono::milliseconds period_{0};
  std::chrono::nanoseconds until_ = std::chrono::nanoseconds::min();
};

}  // namespace firn::client
