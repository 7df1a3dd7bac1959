// SPDX-License-Identifier: Apache-2.0
//
// What one call asks of a WorkQueue. Neighbouring writes are combined into one commit, which keeps
// their order, and lets them share a sync or a round trip.
#pragma once

#include <napi.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/task.h"
#include "db/remote/task_runner.h"
#include "firn/result.h"
#include "operation.h"

namespace firn::node {

struct WriteRequest {
  std::vector<Operation> operations{};
  std::optional<Durability> durability{};
};

// At most one of `task`, `run` and `write` is set.
struct Work {
  std::optional<Task<void>> task{};
  std::function<Result<void>()> run{};  // Blocks.
  std::optional<WriteRequest> write{};
  // Returns the promise's value, on the JavaScript thread. If it is null, that is undefined.
  std::function<Napi::Value(Napi::Env)> make_value{};
  // Makes `run` return soon. A teardown calls it on the JavaScript thread.
  std::function<void()> interrupt{};
  // Is kept until the work has ended, so that its other owner can tell whether any is pending.
  std::shared_ptr<const void> token{};
  // Whether `run` needs a thread for slow calls, although its queue has fast ones.
  bool is_slow = false;
  // Whether it may run beside its neighbours that say so too, even in a serial queue.
  bool is_concurrent = false;
  // Whether it starts only once the running JavaScript has made all its calls, even in a fast
  // queue. A synced write does, so that those calls share its sync. So does a `task` that may end
  // without waiting, or a program that repeats it would never let a timer run.
  bool starts_next_turn = false;
  Result<void> status{};
};

template <typename T>
Task<void> StoreValue(Task<T> task, std::optional<T>& slot) {
  FIRN_CO_TRY_ASSIGN(slot, co_await task);
  co_return {};
}

// `convert(env, value)` turns the task's value into the promise's.
template <typename T, typename Convert>
Work WorkWithValue(Task<T> task, Convert convert) {
  const auto slot = std::make_shared<std::optional<T>>();
  return {.task = StoreValue(std::move(task), *slot),
          .make_value = [slot, convert = std::move(convert)](Napi::Env env) {
            return convert(env, **slot);
          }};
}

// Likewise for a function that blocks.
template <typename Run, typename Convert>
Work WorkWithValue(Run run, Convert convert) {
  const auto slot = std::make_shared<std::optional<decltype(run())>>();
  return {.run =
              [slot, run = std::move(run)] {
                const auto& result = slot->emplace(run());
                return result ? Result<void>() : result.error();
              },
          .make_value = [slot, convert = std::move(convert)](
                            Napi::Env env) { return convert(env, (*slot)->value()); }};
}

inline Work WriteWork(std::vector<Operation> operations, std::optional<Durability> durability) {
  return {.write = WriteRequest{std::move(operations), durability}};
}

// How many of the first ones are combined. It is 1 unless they are writes.
std::size_t CountCombined(std::span<Work* const> works);

// Commits writes that are combined, and sets each one's status. Only a cluster needs no thread.
Task<void> WriteCombined(std::vector<Work*> writes);

// Runs all on one thread, in order, and sets each one's status. None may have a task. The newest
// was called at `called_at`, by the MonotonicClock.
Task<void> RunOnThread(JobKind kind, std::vector<Work*> works, std::chrono::nanoseconds called_at);

// For OptionValues::call_age: how long ago the work that this thread runs was called.
std::chrono::nanoseconds CallAge();

}  // namespace firn::node
