// SPDX-License-Identifier: Apache-2.0
#include "db/async/turns.h"

#include "db/remote/task_runner.h"

namespace firn::async {

class Turns::Waiter final : public TaskRunner::Wait {
 public:
  Waiter(std::list<Waiter*>& waiters, TaskRunner& runner)
      : waiters_(waiters), runner_(runner), place_(waiters.insert(waiters.end(), this)) {}

  void Grant() {
    is_granted_ = true;
    Leave();
  }
  void Cancel() override {
    if (!is_granted_) {
      Leave();
    }
  }
  bool is_granted() const { return is_granted_; }

 private:
  void Leave() {
    waiters_.erase(place_);
    runner_.WakeHere();
  }

  std::list<Waiter*>& waiters_;
  TaskRunner& runner_;
  const std::list<Waiter*>::iterator place_;
  bool is_granted_ = false;
};

Task<Turns::Turn> Turns::Take() {
  std::shared_ptr<Turns> self = shared_from_this();
  TaskRunner* const runner = co_await CurrentRunner();
  if (free_ > 0) {
    --free_;
  } else {
    Waiter waiter(waiters_, *runner);
    co_await runner->Sleep(waiter);
    if (!waiter.is_granted()) {
      co_return CancelledCall();
    }
  }
  Turn turn(std::move(self));
  if (runner->is_cancelled()) {
    co_return CancelledCall();
  }
  co_return turn;
}

void Turns::Pass() {
  if (waiters_.empty()) {
    ++free_;
  } else {
    waiters_.front()->Grant();
  }
}

}  // namespace firn::async
