// SPDX-License-Identifier: Apache-2.0
//
// Limits the threads that the tasks of several queues use together.
#pragma once

#include <deque>
#include <functional>
#include <utility>

namespace firn::node {

// Use only from the JavaScript thread.
class ThreadLimit {
 public:
  explicit ThreadLimit(int threads) : free_(threads) {}

  // Calls `start` once a thread is free, in order of arrival.
  void Acquire(std::function<void()> start) {
    if (free_ == 0) {
      waiting_.push_back(std::move(start));
      return;
    }
    --free_;
    start();
  }

  void Release() {
    if (waiting_.empty()) {
      ++free_;
      return;
    }
    const std::function<void()> start = std::move(waiting_.front());
    waiting_.pop_front();
    start();
  }

 private:
  int free_;
  std::deque<std::function<void()>> waiting_;
};

}  // namespace firn::node
