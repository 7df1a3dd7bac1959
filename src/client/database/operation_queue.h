// SPDX-License-Identifier: Apache-2.0
//
// The reads and commits of current data that one link has not sent yet
// (docs/internals/client-transport.md, "Operations"). They leave when the transport is idle: one as
// a Read or a Commit, and several as an Exchange. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <vector>

#include "base/mutex.h"
#include "client/database/operation.h"
#include "client/database/shared_call.h"

namespace firn::client {

class OperationQueue {
 public:
  // A larger operation gains little from sharing a call, and would delay the others.
  static constexpr std::size_t kShareableBytesMax = 64 << 10;
  // The limits of an Exchange. With its framing, it stays below nginx's default of 1 MiB.
  static constexpr std::size_t kReadsOrCommitsMax = 1'024;
  static constexpr std::size_t kCallBytesMax = 1'000'000;
  // A cluster that lacks Exchange gets single calls for this long, and may then have been upgraded.
  static constexpr std::chrono::seconds kSingleCallsTime{10};

  OperationQueue(RetryLoop& loop, const Clock& clock, decltype(SharedCall::Host::finish) finish);
  // Closes the loop.
  ~OperationQueue();

  // An operation that may share a call waits for SendWhenIdle or Flush.
  void Submit(const OperationPtr& operation) FIRN_EXCLUDES(mutex_);
  void SendWhenIdle() FIRN_EXCLUDES(mutex_);
  // Sends what is queued now.
  void Flush() FIRN_EXCLUDES(mutex_);

 private:
  void OnIdle() FIRN_EXCLUDES(mutex_);
  void SendTogether(std::vector<OperationPtr> reads, std::vector<OperationPtr> commits);
  void SendAlone(const OperationPtr& operation,
                 CallSpec::Place needs_place = CallSpec::Place::kWhenHeld);

  const SharedCall::Host host_;
  std::atomic<std::chrono::nanoseconds> single_calls_until_{std::chrono::nanoseconds::min()};

  Mutex mutex_;
  std::vector<OperationPtr> queued_ FIRN_GUARDED_BY(mutex_);
  bool is_scheduled_ FIRN_GUARDED_BY(mutex_) = false;  // An idle task will take those.
  int idle_tasks_ FIRN_GUARDED_BY(mutex_) = 0;         // Those that have not returned.
  ConditionVariable idle_task_ended_;
};

}  // namespace firn::client
