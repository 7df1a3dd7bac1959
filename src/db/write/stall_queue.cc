// SPDX-License-Identifier: Apache-2.0
#include "db/write/stall_queue.h"

#include <algorithm>
#include <cstdint>

namespace firn {

// A simulation runs other writers within the wait of the first, on its thread. They share its turn,
// because it cannot resume before they return.
StallQueue::Turn::Turn(StallQueue& queue, std::size_t bytes, std::uint64_t arrival)
    : queue_(queue), bytes_(bytes), arrival_(arrival) {
  MutexLock lock(queue_.mutex_);
  std::deque<Turn*>& turns = queue_.turns_;
  const auto waiting = turns.empty() ? turns.end() : turns.begin() + 1;
  turns.insert(std::ranges::upper_bound(waiting, turns.end(), arrival_, {}, &Turn::arrival_), this);
  queue_.bytes_ += bytes_;
  queue_.scheduler_.Wait(queue_.mutex_, became_first_, [this]() FIRN_REQUIRES(queue_.mutex_) {
    return queue_.turns_.front()->thread_ == thread_;
  });
}

StallQueue::Turn::~Turn() {
  MutexLock lock(queue_.mutex_);
  if (queue_.turns_.front() == this) {
    queue_.overtaken_bytes_ = 0;
  }
  std::erase(queue_.turns_, this);
  queue_.bytes_ -= bytes_;
  if (!queue_.turns_.empty()) {
    queue_.turns_.front()->became_first_.NotifyOne();
  }
}

bool StallQueue::TryOvertake(std::size_t bytes, std::size_t allowance) {
  MutexLock lock(mutex_);
  if (turns_.empty() || bytes > allowance || overtaken_bytes_ > allowance - bytes) {
    return false;
  }
  overtaken_bytes_ += bytes;
  return true;
}

void StallQueue::StopOvertaking() {
  MutexLock lock(mutex_);
  overtaken_bytes_ = SIZE_MAX;
}

}  // namespace firn
