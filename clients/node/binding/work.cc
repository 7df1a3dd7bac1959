// SPDX-License-Identifier: Apache-2.0
#include "work.h"

#include <algorithm>

#include "db/async/job_age.h"
#include "db/async/loop.h"
#include "db/remote/cold_refusal.h"
#include "values.h"

namespace firn::node {
namespace {

bool IsLocalAdd(const Operation* operation) {
  return operation->kind == Operation::Kind::kAdd && !operation->keyspace->is_remote();
}

// Whether one write may have caused the error, and nothing was written. Each half could spend
// another timeout on a cluster that does not answer.
bool ShouldSplit(const Error& error, std::span<const Operation* const> operations) {
  const ErrorCode code = error.code;
  if (code == ErrorCode::kCorruption || code == ErrorCode::kUnavailable) {
    // The value of an add may be unreadable.
    return remote::IsColdRefusal(error) || std::ranges::any_of(operations, IsLocalAdd);
  }
  return code == ErrorCode::kInvalidArgument || code == ErrorCode::kNotFound ||
         code == ErrorCode::kUnsupported ||
         code == ErrorCode::kNoSpace;  // Deletes may still succeed.
}

// The database's durability is at least kProcess.
std::optional<Durability> StricterOf(std::optional<Durability> one,
                                     std::optional<Durability> other) {
  return one == Durability::kDisk || other == Durability::kProcess ? one : other;
}

void RunInOrder(std::span<Work* const> works) {
  while (!works.empty()) {
    const std::span<Work* const> first = works.first(CountCombined(works));
    if (Work& work = *first.front(); async::Loop::IsJobCancelled()) {
      std::ranges::for_each(first, [](Work* skipped) { skipped->status = CancelledCall(); });
    } else if (work.write) {
      static_cast<void>(WriteCombined({first.begin(), first.end()}).Wait());
    } else if (work.run) {
      work.status = work.run();
    }
    works = works.subspan(first.size());
  }
}

}  // namespace

// A commit stays far below a server's default limits. If they were lowered, it is split.
std::size_t CountCombined(std::span<Work* const> works) {
  constexpr std::size_t kKeysMax = 1000;
  constexpr std::size_t kBytesMax = std::size_t{1} << 20;
  std::size_t count = 0;
  for (std::size_t keys = 0, bytes = 0; count < works.size() && works[count]->write; ++count) {
    for (const Operation& operation : works[count]->write->operations) {
      ++keys;
      bytes += operation.key.size() + (operation.value ? operation.value->size() : 0);
    }
    if (keys > kKeysMax || bytes > kBytesMax) {
      break;
    }
  }
  return std::max<std::size_t>(count, 1);
}

// Halves a commit that fails, until only the writes at fault fail.
Task<void> WriteCombined(std::vector<Work*> writes) {
  for (std::vector<std::span<Work*>> stack(1, writes); !stack.empty();) {
    const std::span<Work*> part = stack.back();
    stack.pop_back();
    std::vector<const Operation*> operations;
    WriteOptions options{.durability = Durability::kProcess};
    for (const Work* work : part) {
      options.durability = StricterOf(options.durability, work->write->durability);
      for (const Operation& operation : work->write->operations) {
        operations.push_back(&operation);
      }
    }
    const Result<void> status = co_await WriteOperations(operations, options);
    if (!status && part.size() > 1 && ShouldSplit(status.error(), operations)) {
      stack.push_back(part.subspan(part.size() / 2));
      stack.push_back(part.first(part.size() / 2));
      continue;
    }
    for (Work* work : part) {
      work->status = work->write->operations.empty() ? Result<void>() : status;
    }
  }
  co_return {};
}

Task<void> RunOnThread(JobKind kind, std::vector<Work*> works, std::chrono::nanoseconds called_at) {
  std::function<Result<void>()> job = [works = std::move(works), called_at] {
    const async::JobAge age(called_at);
    RunInOrder(works);
    return Result<void>();
  };
  return Offload(kind, std::move(job));
}

std::chrono::nanoseconds CallAge() {
  return std::max(async::JobAge::OfThisThread(), async::Loop::CallAge());
}

}  // namespace firn::node
