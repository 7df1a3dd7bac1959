// SPDX-License-Identifier: Apache-2.0
#include "task.h"

#include <algorithm>
#include <cstddef>
#include <iterator>

#include "base/clock.h"
#include "thread_pool.h"
#include "values.h"

namespace firn::node {
namespace {

// A group stays far below a server's default limits. If they were lowered, it is split.
constexpr std::size_t kGroupKeysMax = 1000;
constexpr std::size_t kGroupBytesMax = std::size_t{1} << 20;

std::optional<std::chrono::nanoseconds>& RunningCallTime() {
  thread_local std::optional<std::chrono::nanoseconds> time;
  return time;
}

struct GroupSize {
  // Returns whether the group is still within its limits.
  bool Add(const Task& task) {
    if (task.write) {
      keys += task.write->operations.size();
      for (const Operation& operation : task.write->operations) {
        bytes += operation.key.size() + (operation.value ? operation.value->size() : 0);
      }
    } else if (task.read) {
      keys += task.read->keys.size();
      for (const std::string& key : task.read->keys) {
        bytes += key.size();
      }
    }
    return keys <= kGroupKeysMax && bytes <= kGroupBytesMax;
  }

  std::size_t keys = 0;
  std::size_t bytes = 0;
};

bool CanCombine(const Task& a, const Task& b) {
  if (a.read && b.read) {
    return a.read->keyspace->is_remote() && a.read->keyspace == b.read->keyspace &&
           a.read->state == b.read->state && a.read->skips_values == b.read->skips_values;
  }
  return a.write && b.write;
}

bool IsRemoteRequest(const Task& task) {
  if (task.write) {
    return !task.write->operations.empty() && task.write->operations.front().keyspace->is_remote();
  }
  return task.read && task.read->keyspace->is_remote();
}

// A transaction's read passes none of its writes, because each write starts a new state.
std::span<Task*> GatherFirstGroup(std::span<Task*> tasks) {
  const Task& first = *tasks.front();
  const auto combines = [&first](const Task* task) { return CanCombine(first, *task); };
  if (first.read && IsRemoteRequest(first)) {
    const auto reads_end =
        std::ranges::find_if(tasks, [](const Task* task) { return !task->read; });
    std::vector<Task*> others;
    std::remove_copy_if(tasks.begin(), reads_end, std::back_inserter(others), combines);
    std::ranges::copy(others, std::remove_if(tasks.begin(), reads_end, std::not_fn(combines)));
  }
  GroupSize size;
  size.Add(first);
  std::size_t length = 1;
  while (length < tasks.size() && combines(tasks[length]) && size.Add(*tasks[length])) {
    ++length;
  }
  return tasks.first(length);
}

Result<void> WriteGroup(std::span<Task*> group) {
  std::vector<const Operation*> operations;
  bool sync = false;
  for (const Task* task : group) {
    sync = sync || task->write->sync;
    for (const Operation& operation : task->write->operations) {
      operations.push_back(&operation);
    }
  }
  return WriteOperations(operations, WriteOptionsOf(sync));
}

Result<void> ReadGroup(std::span<Task*> group) {
  std::vector<std::string_view> keys;
  for (const Task* task : group) {
    keys.insert(keys.end(), task->read->keys.begin(), task->read->keys.end());
  }
  Result<ReadRequest::Values> values = group.front()->read->fetch(keys);
  if (!values) {
    return values.error();
  }
  auto next = std::make_move_iterator(values->begin());
  for (const Task* task : group) {
    const auto end = next + std::ssize(task->read->keys);
    task->read->values.assign(next, end);
    next = end;
  }
  return {};
}

Result<void> RunGroup(std::span<Task*> group) {
  const Task& first = *group.front();
  if (first.write) {
    return WriteGroup(group);
  }
  if (first.read) {
    return ReadGroup(group);
  }
  return first.run ? first.run() : Result<void>();
}

// Whether one task may have caused the error, and nothing was written.
bool ShouldSplit(const Task& first, ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalidArgument:
    case ErrorCode::kNotFound:
    case ErrorCode::kNoSpace:  // Deletes may still succeed.
    case ErrorCode::kUnsupported: return true;
    case ErrorCode::kCorruption:
    case ErrorCode::kIo: return !first.write;
    default: return false;
  }
}

// Halves a group that fails, until only the tasks at fault fail.
void RunOrSplit(std::span<Task*> whole) {
  for (std::vector<std::span<Task*>> stack{whole}; !stack.empty();) {
    const std::span<Task*> group = stack.back();
    stack.pop_back();
    const Result<void> status = RunGroup(group);
    if (!status && group.size() > 1 && ShouldSplit(*group.front(), status.error().code)) {
      stack.push_back(group.subspan(group.size() / 2));
      stack.push_back(group.first(group.size() / 2));
      continue;
    }
    for (Task* task : group) {
      task->status = status;
    }
  }
}

}  // namespace

Task ReadTask(ReadRequest request, bool as_text) {
  const auto read = std::make_shared<ReadRequest>(std::move(request));
  return {.read = read, .make_value = [read, as_text](Napi::Env env) {
            const auto exists = [](Napi::Env, const auto& value) { return value.has_value(); };
            return read->skips_values ? ArrayOf(env, read->values, exists)
                                      : ArrayOf(env, read->values, ValueConverter(as_text));
          }};
}

Task WriteTask(std::vector<Operation> operations, bool sync) {
  return {.write = std::make_shared<WriteRequest>(WriteRequest{std::move(operations), sync})};
}

std::size_t RunFirstTasks(std::span<Task*> tasks) {
  for (std::size_t count = 0;;) {
    const std::span<Task*> group = GatherFirstGroup(tasks.subspan(count));
    RunningCallTime() = group.back()->called_at;
    RunOrSplit(group);
    RunningCallTime().reset();
    count += group.size();
    if (count == tasks.size() || IsRemoteRequest(*group.front()) || ThreadPool::IsInterrupted()) {
      return count;
    }
  }
}

std::chrono::nanoseconds CallAge() {
  const std::chrono::nanoseconds now = MonotonicClock().Now();
  return now - RunningCallTime().value_or(now);
}

}  // namespace firn::node
