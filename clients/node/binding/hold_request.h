// SPDX-License-Identifier: Apache-2.0
//
// Lets only one request for overlapping keys wait at the cluster, behind their holder. The others
// wait here, where they use no thread and delay neither writes nor requests for other keys. Use
// only from the JavaScript thread.
#pragma once

#include <algorithm>
#include <functional>
#include <iterator>
#include <list>
#include <memory>
#include <utility>
#include <vector>

#include "db/write/key_set.h"
#include "thread_limit.h"

namespace firn::node {

// The limit of one task, whose read takes a hold.
class HoldRequest final : public TaskLimit {
 public:
  struct Queue {
    std::list<HoldRequest*> requests;  // Sent or waiting, in order of arrival.
    ThreadLimit threads{128};
  };

  HoldRequest(std::shared_ptr<Queue> queue, KeySet keys)
      : queue_(std::move(queue)), keys_(std::move(keys)) {}

  void Acquire(std::function<void()> start) override {
    start_ = std::move(start);
    position_ = queue_->requests.insert(queue_->requests.end(), this);
    StartOrWait(position_);
  }

  void Release() override {
    const auto next = queue_->requests.erase(position_);
    queue_->threads.Release();
    for (HoldRequest* const waiter : waiters_) {
      waiter->StartOrWait(next);
    }
  }

 private:
  using Position = std::list<HoldRequest*>::iterator;

  // Waits for the last request before `end` that shares a key.
  void StartOrWait(Position end) {
    const auto earlier =
        std::find_if(std::make_reverse_iterator(end), queue_->requests.rend(),
                     [this](const HoldRequest* other) { return keys_.Overlaps(other->keys_); });
    if (earlier == queue_->requests.rend()) {
      queue_->threads.Acquire(std::move(start_));
    } else {
      (*earlier)->waiters_.push_back(this);
    }
  }

  const std::shared_ptr<Queue> queue_;
  const KeySet keys_;
  std::function<void()> start_;
  Position position_;
  std::vector<HoldRequest*> waiters_;
};

}  // namespace firn::node
