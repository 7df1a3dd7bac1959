// SPDX-License-Identifier: Apache-2.0
//
// One read or commit, from its submission to its outcome. It is queued, part of a shared call, or
// has a call of its own. It ends exactly once, even if its caller cancels it meanwhile.
// Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "base/write_id.h"
#include "client/calls/retry_loop.h"

namespace firn::client {

class Operation {
 public:
  using Answer = RetryLoop::Answer;

  struct Request {
    MethodInfo method;
    std::string bytes{};  // Without a request id.
    bool may_share = false;
    bool ends_hold = false;
    std::string snapshot_member{};  // Set for a read from a snapshot.
    bool can_restart = false;       // See remote::ReadRequest.
    std::chrono::nanoseconds overdue_at = std::chrono::nanoseconds::max();  // See Outage.
  };

  // `done` must not block.
  Operation(RetryLoop& loop, Request request, std::chrono::nanoseconds began_at,
            std::function<void(Result<Answer>)> done)
      : loop_(loop), request_(std::move(request)), began_at_(began_at), done_(std::move(done)) {}

  const Request& request() const { return request_; }
  bool is_write() const { return request_.method.retry != RetryPolicy::kAlways; }
  std::chrono::nanoseconds began_at() const { return began_at_; }  // Its timeout counts from here.
  bool has_ended() const { return has_ended_; }

  // Starts a call for it alone, unless it has ended. No shared call may still apply it.
  void StartOwnCall(CallSpec spec, RetryLoop::Done done) FIRN_EXCLUDES(mutex_);
  // Call before a shared call sends a write under this ID. If it returns false, leave it out.
  bool Enlist(const WriteId& id) FIRN_EXCLUDES(mutex_);
  // Only the first outcome counts.
  void End(Result<Answer> outcome) FIRN_EXCLUDES(mutex_);
  // Cancels its own call, or leaves a shared one, which continues for the others.
  void Cancel() FIRN_EXCLUDES(mutex_);

 private:
  RetryLoop& loop_;
  const Request request_;
  const std::chrono::nanoseconds began_at_;
  const std::function<void(Result<Answer>)> done_;

  Mutex mutex_;
  std::atomic<bool> has_ended_{false};  // Changes under the mutex.
  bool is_cancelled_ FIRN_GUARDED_BY(mutex_) = false;
  int own_calls_ FIRN_GUARDED_BY(mutex_) = 0;
  RetryLoop::Handle own_call_ FIRN_GUARDED_BY(mutex_);  // The last one.
  std::optional<WriteId> shared_as_ FIRN_GUARDED_BY(mutex_);
};

using OperationPtr = std::shared_ptr<Operation>;

}  // namespace firn::client
