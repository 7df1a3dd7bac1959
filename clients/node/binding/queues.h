// SPDX-License-Identifier: Apache-2.0
//
// The queues of an open database, which its keyspaces and transactions share.
//
// abstract-level promises that a read, an iterator or a snapshot sees no write that is called after
// it. In a directory, each takes a snapshot during its call. On a cluster that would block the
// event loop, so each write waits instead until the earlier reads have fixed the state that they
// see.
#pragma once

#include <napi.h>

#include <memory>
#include <utility>

#include "hold_request.h"
#include "task.h"
#include "thread_limit.h"
#include "work_queue.h"

namespace firn::node {

struct Queues {
  // Every task that changes data goes through one of these two.
  Napi::Value AddWrite(Napi::Env env, Task task, WorkQueue* after = nullptr) const {
    return AddWriteTo(*writes, env, std::move(task), after);
  }
  Napi::Value AddWriteTo(WorkQueue& queue, Napi::Env env, Task task, WorkQueue* after) const {
    return queue.AddTask(env, std::move(task), {remote_gets.get(), remote_opens.get(), after});
  }

  bool is_remote = false;
  bool syncs_each_write = false;

  std::shared_ptr<WorkQueue> writes = std::make_shared<WorkQueue>(1, is_remote);
  std::shared_ptr<WorkQueue> reads = std::make_shared<WorkQueue>(is_remote ? 32 : 4, is_remote);
  std::shared_ptr<WorkQueue> remote_gets = std::make_shared<WorkQueue>(4, true);
  // Opens snapshots, iterators and explicit transactions.
  std::shared_ptr<WorkQueue> remote_opens = std::make_shared<WorkQueue>(32, true);
  // These may take minutes, and must delay no read or write.
  std::shared_ptr<WorkQueue> backups = std::make_shared<WorkQueue>(1, true);
  std::shared_ptr<WorkQueue> compactions = std::make_shared<WorkQueue>(4, true);
  std::shared_ptr<WorkQueue> waits = std::make_shared<WorkQueue>(128, true);

  // Each transaction has its own queue. Calls that may wait for a cluster's holds have separate
  // limits, so that they never use up the threads that the holder needs to finish.
  std::shared_ptr<ThreadLimit> transaction_calls =
      std::make_shared<ThreadLimit>(is_remote ? 64 : 4);
  std::shared_ptr<HoldRequest::Queue> hold_requests = std::make_shared<HoldRequest::Queue>();
  std::shared_ptr<ThreadLimit> optimistic_commits = std::make_shared<ThreadLimit>(64);
  std::shared_ptr<ThreadLimit> holder_commits = std::make_shared<ThreadLimit>(32);
};

}  // namespace firn::node
