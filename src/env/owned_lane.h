// SPDX-License-Identifier: Apache-2.0
//
// A lane of a scheduler that lives only as long as its owner. It shares neither threads nor a lock
// with other lanes, so a flood of its tasks starves no other work. Tasks start in order. Declare it
// after everything that its tasks use. Thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <utility>

#include "env/scheduler.h"

namespace firn {

class OwnedLane {
 public:
  // `scheduler` must outlive the lane.
  OwnedLane(Scheduler& scheduler, const LaneOptions& options)
      : queue_(scheduler.OpenLane(options)) {}
  ~OwnedLane() { Drain(); }
  OwnedLane(const OwnedLane&) = delete;
  OwnedLane& operator=(const OwnedLane&) = delete;

  void Submit(std::function<void()> task) {
    queue_->Submit(LaneQueue::kUnbounded, std::move(task));
  }
  // Returns false if `waiting_max` tasks are already queued.
  bool TrySubmit(std::size_t waiting_max, std::function<void()> task) {
    return queue_->Submit(waiting_max, std::move(task));
  }
  // Waits for all tasks, including those that they submit to this lane.
  void Drain() { queue_->Drain(); }

 private:
  const std::unique_ptr<LaneQueue> queue_;
};

}  // namespace firn
