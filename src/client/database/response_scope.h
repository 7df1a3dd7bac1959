// SPDX-License-Identifier: Apache-2.0
//
// The time in which one thread announces the outcomes of one response.
#pragma once

#include <functional>
#include <utility>
#include <vector>

namespace firn::client {

class ResponseScope {
 public:
  ResponseScope() : outer_(std::exchange(current_, this)) {}
  ~ResponseScope() {
    current_ = outer_;
    for (const std::function<void()>& task : tasks_) {
      task();
    }
  }
  ResponseScope(const ResponseScope&) = delete;
  ResponseScope& operator=(const ResponseScope&) = delete;

  // Runs `task` at the end of this thread's scope, or at once if it has none.
  static void AtEnd(std::function<void()> task) {
    current_ == nullptr ? task() : current_->tasks_.push_back(std::move(task));
  }

 private:
  static inline thread_local ResponseScope* current_ = nullptr;

  ResponseScope* const outer_;
  std::vector<std::function<void()>> tasks_;
};

}  // namespace firn::client
