// SPDX-License-Identifier: Apache-2.0
//
// Limits the threads that the tasks of several queues use together.
#pragma once

#include <deque>
#include <functional>
#include <utility>

namespace firn::node {

// Use only from the JavaScript thread.
class TaskLimit {
 public:
  virtual ~TaskLimit() = default;
  // Calls `start` once the task may run. Release must follow its end.
  virtual void Acquire(std::function<void()> start) = 0;
  virtual void Release() = 0;
};

// Starts tasks in order of arrival.
class ThreadLimit final : public TaskLimit {
 public:
  explicit ThreadLimit(int threads) : free_(threads) {}

  void Acquire(std::function<void()> start) override {
    if (free_ == 0) {
      waiting_.push_back(std::move(start));
      return;
    }
    --free_;
    start();
  }

  void Release() override {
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
