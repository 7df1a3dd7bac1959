// SPDX-License-Identifier: Apache-2.0
// Runs one task at a time, and only within Step.
#pragma once

#include <coroutine>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "base/task.h"
#include "db/remote/task_runner.h"

namespace firn::simulation {

class SteppedRunner final : public TaskRunner {
 public:
  // Requires is_idle.
  void Start(Task<void> task) {
    next_ = task_.emplace(std::move(task)).RunWith(this);
    is_woken_ = true;
  }
  void Step() {
    if (steps_left_ > 0 && --steps_left_ == 0) {
      Wake();
    }
    if (std::exchange(is_woken_, false)) {
      next_.resume();
    }
    if (task_ && task_->has_ended()) {
      task_.reset();
    }
  }
  bool is_idle() const { return !task_; }
  // For its task. `steps` is positive.
  auto SleepFor(std::uint64_t steps) {
    steps_left_ = steps;
    return Sleep(timer_);
  }

  bool is_cancelled() const override { return false; }
  void Wake() override { is_woken_ = true; }
  std::function<void()> WakeWithoutSignal() override {
    Wake();
    return nullptr;
  }
  void WakeHere() override { Wake(); }
  void WakeAfterNewCalls() override { Wake(); }
  Task<void> RunOnWorker(JobKind, const std::function<void()>& job, const void*) override {
    job();
    co_return {};
  }

 private:
  struct Timer final : Wait {
    void Cancel() override {}
  };

  void Suspend(std::coroutine_handle<> task, Wait&) override { next_ = task; }

  Timer timer_;
  std::uint64_t steps_left_ = 0;
  bool is_woken_ = false;
  std::coroutine_handle<> next_;
  std::optional<Task<void>> task_;
};

}  // namespace firn::simulation
