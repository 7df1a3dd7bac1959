// SPDX-License-Identifier: Apache-2.0
//
// A coroutine that returns a Result. Code that may wait is written once as a task, and serves both
// kinds of caller (decision 51). Wait runs it on the calling thread, where each of its waits
// blocks. A TaskRunner runs it with an event loop, where each wait suspends it.
//
// A task starts when it is awaited, so whatever its reference parameters refer to must live until
// then, and until it ends. GCC before 13 destroys a braced temporary twice if it is part of a
// co_await expression, and mishandles co_await inside `?:`. So give such values a name first.
#pragma once

#include <coroutine>
#include <optional>
#include <utility>

#include "base/check.h"
#include "firn/result.h"

namespace firn {

class TaskRunner;

template <typename T>
class [[nodiscard]] Task {
 public:
  // NOLINTNEXTLINE(readability-identifier-naming): the language chooses this name.
  class promise_type {
   public:
    Task get_return_object() { return Task(Handle::from_promise(*this)); }
    std::suspend_always initial_suspend() noexcept { return {}; }
    auto final_suspend() noexcept { return ResumeParent(); }
    void return_value(Result<T> value) { result.emplace(std::move(value)); }
    // Python ends a daemon thread by unwinding its stack, which must not be stopped.
    void unhandled_exception() { throw; }

    TaskRunner* runner = nullptr;
    std::coroutine_handle<> parent = std::noop_coroutine();  // Set once this task has suspended.
    std::optional<Result<T>> result;
  };
  using Handle = std::coroutine_handle<promise_type>;

  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, {})) {}
  Task& operator=(Task&&) = delete;
  ~Task() {
    if (handle_) {
      handle_.destroy();
    }
  }

  // Runs the task to its end on this thread.
  Result<T> Wait() && {
    handle_.resume();
    return TakeResult();
  }

  // For a runner: returns what it must resume to start the task.
  std::coroutine_handle<> RunWith(TaskRunner* runner) {
    handle_.promise().runner = runner;
    return handle_;
  }
  bool has_ended() const { return handle_.done(); }
  Result<T> TakeResult() { return Awaiter{{}, handle_}.await_resume(); }

  auto operator co_await() const { return Awaiter{{}, handle_}; }

 private:
  // A task that ends without suspending returns to its parent like a function. Resuming the parent
  // from it would let the stack grow with each turn of a loop, unless the compiler optimizes.
  struct Awaiter : std::suspend_always {
    template <typename Promise>
    bool await_suspend(std::coroutine_handle<Promise> parent) const {
      child.promise().runner = parent.promise().runner;
      child.resume();
      child.promise().parent = parent;
      return !child.done();
    }
    Result<T> await_resume() const {
      FIRN_CHECK(child.done());
      return *std::move(child.promise().result);
    }

    Handle child;
  };

  struct ResumeParent : std::suspend_always {
    std::coroutine_handle<> await_suspend(Handle ended) const noexcept {
      return ended.promise().parent;
    }
  };

  explicit Task(Handle handle) : handle_(handle) {}

  Handle handle_;
};

// `co_await CurrentRunner()` returns the task's runner, or null if the task may block.
class CurrentRunner : public std::suspend_always {
 public:
  template <typename Promise>
  bool await_suspend(std::coroutine_handle<Promise> task) noexcept {
    runner_ = task.promise().runner;
    return false;
  }
  TaskRunner* await_resume() const noexcept { return runner_; }

 private:
  TaskRunner* runner_ = nullptr;
};

// A task that has nothing to wait for.
template <typename T>
Task<T> ReadyTask(Result<T> result) {
  co_return result;
}

}  // namespace firn

// FIRN_TRY and FIRN_TRY_ASSIGN for the body of a task.
#define FIRN_CO_TRY(expression) \
  FIRN_CO_TRY_(FIRN_TRY_CONCAT(firn_try_result_, __LINE__), expression)
#define FIRN_CO_TRY_(name, expression)    \
  do {                                    \
    auto name = (expression);             \
    if (!name.has_value()) [[unlikely]] { \
      co_return std::move(name).error();  \
    }                                     \
  } while (false)

#define FIRN_CO_TRY_ASSIGN(declaration, expression) \
  FIRN_CO_TRY_ASSIGN_(FIRN_TRY_CONCAT(firn_try_value_, __LINE__), declaration, expression)
#define FIRN_CO_TRY_ASSIGN_(name, declaration, expression) \
  auto name = (expression);                                \
  if (!name.has_value()) [[unlikely]] {                    \
    co_return std::move(name).error();                     \
  }                                                        \
  declaration = std::move(name).value()
