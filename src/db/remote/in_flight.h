// SPDX-License-Identifier: Apache-2.0
//
// A read or a commit that has started, and for which a task may wait later. Not thread-safe.
#pragma once

#include <atomic>
#include <coroutine>
#include <cstdint>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

#include "base/task.h"
#include "db/remote/connection.h"
#include "db/remote/task_runner.h"

namespace firn::remote {

// Other threads use this object, so it must not live on a stack that a greenlet may leave.
template <typename T>
class InFlight final : TaskRunner::Wait {
 public:
  // The request must outlive this object.
  template <typename Request>
  Result<void> Start(Connection& connection, const Request& request) {
    connection_ = &connection;
    // An event loop that woke at the first outcome of a response would split the next requests.
    const auto on_end = [this](Pending<T>& pending) {
      if (state_.exchange(State::kEnded) != State::kAwaited) {
        return;
      }
      if (std::function<void()> signal = runner_->WakeWithoutSignal()) {
        pending.Postpone(std::move(signal));
      }
    };
    if constexpr (std::is_same_v<Request, ReadRequest>) {
      FIRN_TRY_ASSIGN(pending_, connection.StartRead(request, on_end));
    } else {
      FIRN_TRY_ASSIGN(pending_, connection.StartCommit(request, on_end));
    }
    return {};
  }
  // Otherwise it leaves at the end of the turn in which a task awaits it.
  void SendNow() { pending_->Send(); }
  bool has_ended() const { return state_ == State::kEnded; }

  // Await it at most once, in a task.
  auto Outcome() { return Awaiter{{}, *this}; }

 private:
  enum class State : std::uint8_t { kStarted, kAwaited, kEnded };

  struct Awaiter : std::suspend_always {
    template <typename Promise>
    bool await_suspend(std::coroutine_handle<Promise> task) const {
      own.runner_ = task.promise().runner;
      if (own.runner_ == nullptr || own.state_.exchange(State::kAwaited) == State::kEnded) {
        return false;
      }
      own.runner_->Sleep(own).await_suspend(task);
      return true;
    }
    Result<T> await_resume() const {
      return own.runner_ == nullptr ? own.pending_->Await() : own.Take();
    }

    InFlight& own;
  };

  Result<T> Take() {
    Result<T> outcome = pending_->Take();
    if (!outcome && outcome.error().code == ErrorCode::kUnavailable && runner_->is_cancelled()) {
      outcome = CancelledCall();
    }
    return outcome;
  }
  void Cancel() override { pending_->Cancel(); }
  bool is_commit() const override { return !std::is_same_v<T, ReadResponse>; }
  const void* connection() const override { return connection_; }
  void OnEndOfTurn(const std::shared_ptr<SocketWatcher>& watcher) override {
    pending_->SendFromLoop(watcher);
  }

  const Connection* connection_ = nullptr;
  TaskRunner* runner_ = nullptr;
  std::atomic<State> state_{State::kStarted};
  std::unique_ptr<Pending<T>> pending_;  // Its destructor waits for the callback.
};

}  // namespace firn::remote
