// SPDX-License-Identifier: Apache-2.0
//
// A mutex or a semaphore for the tasks of one loop. They get their turns in order of arrival.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <utility>

#include "base/task.h"

namespace firn::async {

class Turns : public std::enable_shared_from_this<Turns> {
 public:
  // Ends when it is destroyed.
  class Turn {
   public:
    Turn() = default;
    explicit Turn(std::shared_ptr<Turns> turns) : turns_(std::move(turns)) {}
    Turn(Turn&&) = default;
    Turn& operator=(Turn&& other) noexcept {
      turns_.swap(other.turns_);
      return *this;
    }
    ~Turn() {
      if (turns_ != nullptr) {
        turns_->Pass();
      }
    }

   private:
    std::shared_ptr<Turns> turns_;
  };

  explicit Turns(std::size_t at_once = 1) : free_(at_once) {}

  // Fails only if the call is cancelled.
  Task<Turn> Take();

 private:
  class Waiter;

  void Pass();

  std::size_t free_;
  std::list<Waiter*> waiters_;
};

}  // namespace firn::async
