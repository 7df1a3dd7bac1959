// SPDX-License-Identifier: Apache-2.0
//
// Runs tasks for an event loop, and calls their callbacks (docs/internals/asynchronous-calls.md).
// firn::CallbackQueue, asyncio and Node.js all use it. Only one thread at a time may use a loop and
// the objects of db/async that its calls use, and all tasks and callbacks run on that thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/fork.h"
#include "base/task.h"
#include "db/async/hold_quota.h"
#include "db/async/hold_requests.h"
#include "db/async/wakeups.h"
#include "db/async/workers.h"
#include "db/remote/task_runner.h"

namespace firn::remote {
class Hold;
}  // namespace firn::remote

namespace firn::async {

// Never 0, and never used twice by a loop.
using CallId = std::uint64_t;

// The body of a transaction. A call that it makes outside its transaction must not wait for the
// transaction's hold. A blocking body is known by its thread, and an asynchronous one by this.
struct Body {
  // Whether it or an outer body has a hold. Until then, nested transactions are like any others.
  bool is_in_hold() const;
  // In a directory, the owner of the hold that its writes pass, or null. A nested hold shares it.
  const void* holder() const;

  // All three are cleared when the transaction ends, since its calls may start others for ever.
  std::shared_ptr<const Body> outer{};
  std::shared_ptr<remote::Hold> remote_hold{};  // That of the current attempt.
  const void* local_holder = nullptr;           // Likewise.
};

struct LoopSetup {
  // Replaces the descriptor, for an event loop that has its own way to be woken. Any thread may
  // call it until Stop returns. Such a loop must not use Run.
  std::function<void()> signal{};
  // For JobKind::kOther. A loop that serves many databases needs more, so that a cluster which is
  // absent leaves some to the others.
  std::size_t other_threads_max = 64;
};

class Loop : public std::enable_shared_from_this<Loop> {
 public:
  // The calls that start during its life belong to `body`, which may be null. So do those that
  // their callbacks start.
  class BodyScope {
   public:
    BodyScope(Loop& loop, std::shared_ptr<const Body> body)
        : loop_(loop), outer_(std::exchange(loop.body_, std::move(body))) {}
    ~BodyScope() { loop_.body_ = std::move(outer_); }
    BodyScope(const BodyScope&) = delete;
    BodyScope& operator=(const BodyScope&) = delete;

   private:
    Loop& loop_;
    std::shared_ptr<const Body> outer_;
  };

  // Fails if the process has no descriptors left. The last owner calls Stop.
  static Result<std::shared_ptr<Loop>> New(LoopSetup setup = {});

  // Readable while RunDue has something to do.
  int descriptor() const { return wakeups_.descriptor(); }
  // Tasks begin in the next RunDue, in this order, so that the requests of one turn of the event
  // loop leave together. A later RunDue calls `done` once with the Result<T>. A loop that is
  // stopped or belongs to the parent of this process calls `done` at once, with kClosed.
  template <typename T, typename Done>
  CallId Start(Task<T> task, Done done) {
    if (!is_usable()) {
      done(Result<T>(Unusable()));
      return ++last_id_;
    }
    return Add(std::make_unique<CallOf<T, Done>>(*this, std::move(task), std::move(done)));
  }
  // Makes the call end soon, unless it has ended. Its callback still runs, with the true outcome. A
  // write that was sent to a cluster is unknown, and later calls settle it first. Later calls also
  // wait for a write that a directory has begun.
  void Cancel(CallId id);
  // Does not block, except briefly for a thread that is ending one of the calls. A callback may
  // start and cancel calls, run the loop, and drop or stop it. If one throws, the rest stay due.
  void RunDue();
  // Blocks, and runs what is due, until no call is left.
  void Run();
  // Cancels all calls, and waits for the jobs that have begun. Destroys the callbacks unused.
  void Stop();
  // For the exit of the process, where no task may continue. Waits until the threads are idle.
  void AwaitJobs(std::chrono::nanoseconds limit) const { workers_.AwaitIdle(limit); }

  // The calls whose callbacks have not run.
  std::size_t size() const { return calls_.size(); }
  // While this is true, a read must not bypass the loop: it could miss a cancelled write.
  bool has_cancelled_commits() const { return cancelled_commits_ > 0; }
  bool is_usable() const { return !mark_.is_inherited() && !is_stopped_; }
  const std::shared_ptr<const Body>& body() const { return body_; }
  const std::shared_ptr<HoldRequests>& hold_requests() const { return hold_requests_; }
  const std::shared_ptr<HoldQuota>& hold_quota() const { return hold_quota_; }

  // For a call that has waited in a binding's own queue since `called_at`, by the MonotonicClock.
  void Backdate(CallId id, std::chrono::nanoseconds called_at);
  // For OptionValues::call_age. Zero unless this thread runs a task that was backdated.
  static std::chrono::nanoseconds CallAge();
  // For OptionValues::is_interrupted: whether this thread runs the job of a cancelled call.
  static bool IsJobCancelled() { return Workers::IsJobCancelled(); }

 private:
  class Call : public TaskRunner {
   public:
    explicit Call(Loop& loop) : loop_(loop) {}

    bool is_cancelled() const final { return is_cancelled_; }
    void Wake() final {
      if (const std::function<void()> signal = WakeWithoutSignal()) {
        signal();
      }
    }
    std::function<void()> WakeWithoutSignal() final { return loop_.wakeups_.Add(id_); }
    void WakeHere() final { loop_.MakeReady(id_); }
    void WakeAfterNewCalls() final { loop_.Enqueue(*this); }
    Task<void> RunOnWorker(JobKind kind, const std::function<void()>& job,
                           const void* holder) final;
    Task<void> JoinWrites(LocalWrite& write) final { return loop_.workers_.Join(write); }

   private:
    friend class Loop;

    void Suspend(std::coroutine_handle<> task, Wait& wait) final;
    virtual std::coroutine_handle<> Begin() = 0;
    virtual bool has_ended() const = 0;
    virtual void Finish() = 0;

    Loop& loop_;
    CallId id_ = 0;
    std::shared_ptr<const Body> body_;
    std::optional<std::chrono::nanoseconds> called_at_;
    std::coroutine_handle<> next_;
    Wait* wait_ = nullptr;
    bool is_new_ = false;       // It has its place among the calls that have not begun.
    bool has_request_ = false;  // It waits for a cluster.
    bool is_cancelled_ = false;
    bool is_cancelled_commit_ = false;  // Until it is woken.
  };

  template <typename T, typename Done>
  class CallOf final : public Call {
   public:
    CallOf(Loop& loop, Task<T> task, Done done)
        : Call(loop), task_(std::move(task)), done_(std::move(done)) {}

   private:
    std::coroutine_handle<> Begin() override { return task_->RunWith(this); }
    bool has_ended() const override { return task_->has_ended(); }
    // What the task has used is released before the callback, which may open it again.
    void Finish() override {
      Result<T> result = task_->TakeResult();
      task_.reset();
      done_(std::move(result));
    }

    std::optional<Task<T>> task_;
    Done done_;
  };

  explicit Loop(std::size_t other_threads_max) : workers_(other_threads_max) {}
  ~Loop() = default;

  Error Unusable() const;
  CallId Add(std::unique_ptr<Call> call);
  Call* Find(CallId id) const;
  void Enqueue(Call& call);
  void MakeReady(CallId id);
  void RunTurn();
  void RunWoken();
  void RunReady(std::size_t ends_max);
  static void Resume(Call& call) noexcept;
  void EndTurn();
  void SendRequests();
  void SignalUnlessRunning();

  const ProcessMark mark_;
  Wakeups wakeups_;
  Workers workers_;
  const std::shared_ptr<HoldRequests> hold_requests_ = std::make_shared<HoldRequests>();
  const std::shared_ptr<HoldQuota> hold_quota_ = std::make_shared<HoldQuota>();
  std::shared_ptr<const Body> body_;
  std::unordered_map<CallId, std::unique_ptr<Call>> calls_;
  std::vector<CallId> started_;  // They have not begun.
  std::deque<CallId> ready_;
  std::vector<CallId> deferred_;  // They are ready, but left to the next turn.
  std::vector<CallId> slept_;     // With a request, in this turn.
  std::size_t requests_ = 0;      // See TurnFacts for these two.
  std::size_t ended_since_commit_ = 0;
  std::size_t cancelled_commits_ = 0;  // No call begins until they are woken.
  CallId last_id_ = 0;
  int running_turns_ = 0;
  bool is_signalled_ = false;  // By this thread, since the last turn.
  bool is_stopped_ = false;
};

}  // namespace firn::async
