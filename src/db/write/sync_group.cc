// SPDX-License-Identifier: Apache-2.0
#include "db/write/sync_group.h"

#include <algorithm>

namespace firn {

void SyncGroup::Join(Requests own) {
  mutex_.Lock();
  waiting_.insert(waiting_.end(), own.begin(), own.end());
  ++writers_;
  EventCount& end = ends_[next_round_ % ends_.size()];
  const std::uint32_t seen = end.Read();
  if (!IsComplete() && (writers_ > 1 || !AwaitOthers(end, seen))) {
    mutex_.Unlock();
    return end.Wait(seen);
  }
  Lead();
  end.Advance();
  mutex_.Unlock();
  ended_.NotifyAll();
  end.WakeAll();
}

// For the first writer of a round. Returns false if another one has begun the round meanwhile.
bool SyncGroup::AwaitOthers(EventCount& end, std::uint32_t seen) {
  const std::uint64_t round = next_round_;
  while (is_running_ && next_round_ == round) {
    ended_.Wait(mutex_);
  }
  if (next_round_ != round || IsComplete()) {
    return next_round_ == round;
  }
  const std::size_t writers_before = writers_;
  const std::chrono::nanoseconds wait_max = wait_max_;
  mutex_.Unlock();
  end.Wait(seen, wait_max);
  mutex_.Lock();
  if (next_round_ == round && writers_ == writers_before) {
    hasty_rounds_left_ = hasty_rounds_ = std::min(2 * hasty_rounds_ + 1, kHastyRoundsMax);
  } else {
    hasty_rounds_ = 0;
  }
  return next_round_ == round;
}

void SyncGroup::Lead() {
  const std::size_t writers = std::exchange(writers_, 0);
  running_.clear();
  running_.swap(waiting_);
  is_running_ = true;
  ++next_round_;
  mutex_.Unlock();
  const std::chrono::nanoseconds wait_max = lead_(running_);
  mutex_.Lock();
  is_running_ = false;
  wait_max_ = wait_max;
  expected_ = hasty_rounds_left_ > 0 ? 0 : writers + writers_;
  hasty_rounds_left_ = std::max(hasty_rounds_left_ - 1, 0);
}

std::size_t SyncGroup::waiting_writers() const {
  const MutexLock lock(mutex_);
  return writers_;
}

}  // namespace firn
