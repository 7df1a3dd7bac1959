// SPDX-License-Identifier: Apache-2.0
//
// Runs one background job at a time, and wakes the driver to collect the result. The destructor
// waits for a running job, so the job may use anything that outlives the task. Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "env/deferral_scope.h"
#include "env/scheduler.h"
#include "replica/node/driver_context.h"

namespace firn {

template <typename T>
class LaneTask {
 public:
  LaneTask(const DriverContext& context, Lane lane) : context_(context), lane_(lane) {}
  ~LaneTask() { Await(); }
  LaneTask(const LaneTask&) = delete;
  LaneTask& operator=(const LaneTask&) = delete;

  bool is_in_flight() const { return is_in_flight_; }

  void Start(std::function<T()> work) {
    FIRN_CHECK(!is_in_flight_);
    is_in_flight_ = true;
    context_.scheduler.Submit(
        lane_, [&host = context_.host, is_short = lane_.work == Lane::Work::kShort, box = box_,
                work = std::move(work)]() mutable {
          T result = work();
          work = nullptr;  // Release its captures before the owner sees the result.
          std::optional<DeferralScope> scope;  // The turn runs at its end, after the unlock.
          if (is_short) {
            scope.emplace();
          }
          MutexLock lock(box->mutex);
          box->result = std::move(result);
          box->changed.NotifyAll();
          host.Wake();  // Under the mutex, or the owner might already be destroyed.
        });
  }

  // Returns the result once, after the job has finished.
  std::optional<T> Take() {
    if (!is_in_flight_) {
      return std::nullopt;
    }
    MutexLock lock(box_->mutex);
    std::optional<T> result = std::exchange(box_->result, std::nullopt);
    is_in_flight_ = !result.has_value();
    return result;
  }

  // Blocks until the job has finished, without taking its result.
  void Await() {
    if (!is_in_flight_) {
      return;
    }
    MutexLock lock(box_->mutex);
    context_.scheduler.Wait(box_->mutex, box_->changed, [this]() FIRN_REQUIRES(box_->mutex) {
      return box_->result.has_value();
    });
  }

 private:
  struct Box {
    Mutex mutex;
    ConditionVariable changed;
    std::optional<T> result FIRN_GUARDED_BY(mutex);
  };

  const DriverContext& context_;
  const Lane lane_;
  const std::shared_ptr<Box> box_ = std::make_shared<Box>();
  bool is_in_flight_ = false;
};

}  // namespace firn
