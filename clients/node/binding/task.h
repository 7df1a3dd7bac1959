// SPDX-License-Identifier: Apache-2.0
//
// A unit of work for a WorkQueue. Neighbouring writes, and neighbouring reads from a cluster, are
// combined into one call, so that they share a sync or a round trip.
#pragma once

#include <napi.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/result.h"
#include "operation.h"
#include "thread_limit.h"

namespace firn::node {

struct WriteRequest {
  std::vector<Operation> operations{};
  bool sync = false;
};

struct ReadRequest {
  using Keys = std::span<const std::string_view>;
  using Values = std::vector<std::optional<std::string>>;

  // Reads are combined only if they agree in these three.
  const Database* keyspace = nullptr;
  std::shared_ptr<const void> state{};  // Identifies what the read sees. Null: the newest state.
  bool skips_values = false;

  std::vector<std::string> keys{};
  std::function<Result<Values>(Keys)> fetch{};
  Values values{};
};

// At most one of `run`, `write` and `read` is set.
struct Task {
  std::function<Result<void>()> run{};
  std::shared_ptr<const WriteRequest> write{};
  std::shared_ptr<ReadRequest> read{};
  // Returns the promise's value, on the JavaScript thread. If it is null, that is undefined.
  std::function<Napi::Value(Napi::Env)> make_value{};
  std::shared_ptr<TaskLimit> limit{};
  // Makes `run` return soon. A teardown calls it on the JavaScript thread. Only for slow tasks.
  std::function<void()> interrupt{};
  std::chrono::nanoseconds called_at{0};
  // Whether it may run beside its neighbours that say so too, even in a queue with one worker.
  bool is_concurrent = false;
  Result<void> status{};
};

// `run` returns a value, which `convert(env, value)` turns into the promise's.
template <typename Run, typename Convert>
Task TaskWithValue(Run run, Convert convert) {
  const auto slot = std::make_shared<std::optional<decltype(run())>>();
  return {.run =
              [slot, run = std::move(run)] {
                const auto& result = slot->emplace(run());
                return result ? Result<void>() : result.error();
              },
          .make_value = [slot, convert = std::move(convert)](
                            Napi::Env env) { return convert(env, (*slot)->value()); }};
}

// Resolves to an array of values, or of booleans if the read skips values.
Task ReadTask(ReadRequest request, bool as_text);

Task WriteTask(std::vector<Operation> operations, bool sync);

// Runs the first tasks, sets each one's status, and returns their number. It stops after a group
// that went to a cluster, whose results must not wait for the next. Neighbouring reads from a
// cluster may change places.
std::size_t RunFirstTasks(std::span<Task*> tasks);

// How long ago the newest of the tasks that this thread runs was called. Zero if it runs none.
std::chrono::nanoseconds CallAge();

}  // namespace firn::node
