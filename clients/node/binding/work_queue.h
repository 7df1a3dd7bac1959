// SPDX-License-Identifier: Apache-2.0
//
// Starts calls on the loop in order, once the calls that they must follow have ended, and settles
// their promises. Use only from the JavaScript thread.
#pragma once

#include <napi.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <list>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "dispatcher.h"
#include "work.h"

namespace firn::node {

class WorkQueue final : public Dispatcher::Queue, public std::enable_shared_from_this<WorkQueue> {
 public:
  struct Policy {
    std::size_t calls_max = 1;  // In flight on the loop.
    // The calls of one turn start together. In a fast queue they share a thread, because the
    // handoff costs more than most work, but one that finds nothing running starts at once. In a
    // slow queue only writes share a call.
    bool is_fast = false;
    JobKind threads = JobKind::kOther;
  };
  static std::shared_ptr<WorkQueue> New(const Policy& policy) {
    return std::make_shared<WorkQueue>(policy);
  }
  explicit WorkQueue(const Policy& policy) : policy_(policy) {}

  // Returns a promise. The work and all later ones wait for those that the queues in `after` have
  // now. A queue there may be null.
  Napi::Value Add(Napi::Env env, Work work, std::initializer_list<WorkQueue*> after = {});
  Napi::Value AddBlocking(Napi::Env env, std::function<Result<void>()> run) {
    return Add(env, {.run = std::move(run)});
  }
  template <typename Source, typename Convert>
  Napi::Value AddWithValue(Napi::Env env, Source source, Convert convert) {
    return Add(env, WorkWithValue(std::move(source), std::move(convert)));
  }
  // Like Add, but nothing reports the outcome.
  void Post(Napi::Env env, Work work) { Push(env, std::move(work), std::nullopt, {}); }
  // Resolves after the work so far. Later work waits until Resume, which must follow the promise
  // exactly once. Only for a serial queue.
  Napi::Value Pause(Napi::Env env) { return Add(env, {}); }
  void Resume();
  // Makes the work so far end soon, with kClosed unless it succeeds.
  void CancelForClose();
  std::uint64_t successes() const { return successes_; }

 private:
  // Work is numbered in the order of its arrival.
  using Number = std::uint64_t;

  struct Pending {
    Work work;
    std::optional<Napi::Promise::Deferred> promise;
    Number number;
    std::chrono::nanoseconds called_at;
    int awaited_queues = 0;
    async::CallId call = 0;
  };
  using List = std::list<Pending>;
  // Work of another queue that waits for this queue's work below `end`.
  struct Dependent {
    Number end;
    std::shared_ptr<WorkQueue> queue;
    Pending* pending;
  };

  void StartReady() override;
  void Interrupt() override;
  void Abandon() override;

  bool is_idle() const { return waiting_.empty() && running_.empty(); }
  void Push(Napi::Env env, Work work, std::optional<Napi::Promise::Deferred> promise,
            std::initializer_list<WorkQueue*> after);
  bool CanStart() const;
  void Schedule();
  std::vector<Work*> NextBatch();
  Task<void> TaskFor(std::vector<Work*> batch, std::chrono::nanoseconds called_at) const;
  void Finish(List::iterator first, std::size_t count, const Result<void>& outcome);
  void Settle(const Pending& pending, const Result<void>& status);

  const Policy policy_;
  napi_env env_ = nullptr;
  Dispatcher* dispatcher_ = nullptr;  // It retains this queue unless that is idle.
  List waiting_;
  List running_;
  std::list<Dependent> dependents_;
  std::size_t calls_ = 0;
  Number next_number_ = 0;
  Number cancelled_end_ = 0;
  std::uint64_t successes_ = 0;
  bool is_paused_ = false;
  bool is_scheduled_ = false;
};

}  // namespace firn::node
