// SPDX-License-Identifier: Apache-2.0
//
// Tells whether a member applies entries so long after their commit that requests time out. The
// number of waiting entries does not matter, only the age of the oldest. Not thread-safe.
#pragma once

#include <cstdint>
#include <deque>

#include "raft/types.h"

namespace firn {

class ApplyLag {
 public:
  explicit ApplyLag(std::uint64_t election_ticks) : election_ticks_(election_ticks) {}

  struct Position {
    LogIndex commit;
    LogIndex applied;
  };
  void Tick(const Position& now) {
    commits_.push_back(now.commit);
    while (!commits_.empty() && commits_.front() <= now.applied) {
      commits_.pop_front();
    }
    if (commits_.size() > kLagMax * election_ticks_) {
      commits_.pop_front();
      excessive_ticks_left_ = kRecoveryDelay * election_ticks_;
    } else if (commits_.size() < election_ticks_) {
      excessive_ticks_left_ = 0;
    } else if (excessive_ticks_left_ > 0) {
      --excessive_ticks_left_;
    }
  }
  bool is_excessive() const { return excessive_ticks_left_ > 0; }

 private:
  // In election timeouts. The lag of a slow disk drops with each sync, which is no recovery.
  static constexpr std::uint64_t kLagMax = 8;
  static constexpr std::uint64_t kRecoveryDelay = 10;

  const std::uint64_t election_ticks_;
  std::deque<LogIndex> commits_;  // At each recent tick, from the first that is not applied.
  std::uint64_t excessive_ticks_left_ = 0;
};

}  // namespace firn
