// SPDX-License-Identifier: Apache-2.0
//
// How a task (base/task.h) waits without blocking its thread. db/async implements it.
#pragma once

#include <coroutine>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/socket_watcher.h"
#include "base/task.h"
#include "firn/result.h"

namespace firn {

namespace async {
struct LocalWrite;
}  // namespace async

// What a blocking job does. Each kind has its own threads, so that one cannot starve another.
enum class JobKind : std::uint8_t {
  kRead,        // Reads a directory.
  kWrite,       // Changes data. If a hold stops the job, it is run again as one of the next two.
  kHeld,        // Changes data, after waiting for holds.
  kHeldHolder,  // Likewise, within a hold. The jobs of kHeld may be waiting for that one.
  kHold,        // Takes a hold.
  kWatch,       // Reads a directory's changes for a stream that waits.
  kOther,       // Is rare, and may be slow: an open, a close, or a call about keyspaces or changes.
};

inline Error CancelledCall() {
  return {ErrorCode::kUnavailable, "the call was cancelled, and has written nothing"};
}

// Runs one call. Only Wake and WakeWithoutSignal are thread-safe.
class TaskRunner {
 public:
  // What a sleeping task waits for.
  class Wait {
   public:
    virtual ~Wait() = default;
    // Makes the wake-up come soon, unless it has come.
    virtual void Cancel() = 0;
    // Whether it is for a commit to a cluster. If Cancel leaves its outcome unknown, the connection
    // may learn that only just before the wake-up. An earlier request would not await the fence.
    virtual bool is_commit() const { return false; }
    // Identifies the connection that has its request, if there is one.
    virtual const void* connection() const { return nullptr; }
    // Runs for one wait of each connection. The event loop has run all that was due, so nothing
    // more will join this turn's requests.
    virtual void OnEndOfTurn(const std::shared_ptr<SocketWatcher>& /*watcher*/) {}
  };

  virtual ~TaskRunner() = default;

  // A task must start nothing new once this is true.
  virtual bool is_cancelled() const = 0;
  // Suspends the task until the one wake-up that belongs to this sleep, which may have come before.
  auto Sleep(Wait& wait) { return Sleeping{{}, *this, wait}; }
  virtual void Wake() = 0;
  // Like Wake, but the runner may sleep on until the result is called, unless that is null.
  virtual std::function<void()> WakeWithoutSignal() = 0;
  // Like Wake, on the runner's own thread. The task continues in the same turn.
  virtual void WakeHere() = 0;
  // Like WakeHere, but the calls that have been made so far begin first.
  virtual void WakeAfterNewCalls() = 0;
  // Fails if the job has not run, or if a hold has stopped it for good. In a directory, the job
  // uses the holds of `holder`, or else those of the body that has made the call.
  virtual Task<void> RunOnWorker(JobKind kind, const std::function<void()>& job,
                                 const void* holder) = 0;
  // Tries the write together with the others of this turn. Fails if the call is cancelled first.
  virtual Task<void> JoinWrites(async::LocalWrite& /*write*/) { return ReadyTask<void>({}); }

 private:
  struct Sleeping : std::suspend_always {
    void await_suspend(std::coroutine_handle<> task) const { runner.Suspend(task, wait); }

    TaskRunner& runner;
    Wait& wait;
  };

  virtual void Suspend(std::coroutine_handle<> task, Wait& wait) = 0;
};

// Runs `job`, which blocks and returns a Result, on a thread that may block. The job is destroyed
// on the task's thread.
template <typename Job>
Task<typename std::invoke_result_t<Job&>::value_type> Offload(JobKind kind, Job job,
                                                              const void* holder = nullptr) {
  TaskRunner* const runner = co_await CurrentRunner();
  if (runner == nullptr) {
    co_return job();
  }
  std::optional<std::invoke_result_t<Job&>> result;
  const std::function<void()> run = [&] { result.emplace(job()); };
  FIRN_CO_TRY(co_await runner->RunOnWorker(kind, run, holder));
  co_return *std::move(result);
}

}  // namespace firn
