// SPDX-License-Identifier: Apache-2.0
//
// Decides which thread does a client's I/O. Thread-safe.
//
// At most one thread is the polling thread. It alone uses the ChannelPool and runs callbacks, and
// holds no lock meanwhile. Other threads queue commands for it, so their requests share its writes.
//
// A thread in Await polls unless another one does, so a lone caller wakes no thread. Otherwise it
// sleeps until its call is done, or until the polling thread leaves and picks it as the one
// successor. The background thread polls only for work that no caller waits for. It waits for
// alarms without polling, so a distant alarm does not take the sockets from callers.
//
// An event loop polls for one round in PollOnce. While it returns regularly (LoopVisits), it
// watches the sockets between rounds, and the background thread only stands by.
//
// Idle tasks run just before a round. Among many callers, the loop is not idle until those that it
// has woken are running, because most of them bring another request. A write always waits for the
// woken writers. The callers that wait for the same idle tasks sleep on one event, so one system
// call wakes them all.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/fork.h"
#include "base/mutex.h"
#include "client/http2/channel_pool.h"
#include "client/http2/loop_visits.h"
#include "env/one_shot_event.h"
#include "env/owned_thread.h"

namespace firn::client::http2 {

class PollLoop : public std::enable_shared_from_this<PollLoop> {
 public:
  PollLoop(const ClientOptions& options, std::shared_ptr<const Clock> clock, Resolver resolver);

  void Post(PoolCommand command) FIRN_EXCLUDES(mutex_);

  // See Transport and Alarms.
  void After(std::chrono::milliseconds delay, std::function<void()> wake) FIRN_EXCLUDES(mutex_);
  bool Await(Waiter& waiter, const std::function<void()>& start, InterruptCheck is_interrupted)
      FIRN_EXCLUDES(mutex_);
  void PollOnce(const std::function<void()>& start, const std::shared_ptr<SocketWatcher>& watcher,
                std::weak_ptr<SocketWatcher::Owner> owner) FIRN_EXCLUDES(mutex_);
  void WhenIdle(std::function<void()> task) FIRN_EXCLUDES(mutex_);
  void Notify(Waiter& waiter) FIRN_EXCLUDES(mutex_);
  void CancelAll() FIRN_EXCLUDES(mutex_);
  std::uint64_t transfer_steps() const { return pool_.transfer_steps(); }

  // Cancels everything, and ends the background thread. A callback may call it.
  void Stop() FIRN_EXCLUDES(mutex_);

 private:
  class Presence;
  using Round = ChannelPool::Round;
  // Shared, so that it can be set after unlocking. Otherwise its thread would block on the mutex.
  using Wakeup = std::shared_ptr<OneShotEvent>;
  struct Sleeper {
    const Waiter* waiter;
    Wakeup wakeup;
    bool shares_wakeup;
  };

  // Finds a thread for new work. Returns whether that is one that is polling already.
  bool Dispatch() FIRN_REQUIRES(mutex_);
  // Returns false at `until` or after a signal.
  bool WaitUntil(Waiter& waiter, Instant until, bool is_new) FIRN_EXCLUDES(mutex_);
  void SleepUntil(const Waiter& waiter, Instant until, bool is_new) FIRN_REQUIRES(mutex_);
  Sleeper NewSleeper(const Waiter& waiter, bool is_new) FIRN_REQUIRES(mutex_);
  // These two return null if no thread is to be woken.
  Wakeup TakeSleeper(const Waiter& waiter) FIRN_REQUIRES(mutex_);
  Wakeup TakeSuccessor() FIRN_REQUIRES(mutex_);
  // Unlocks for one round as the polling thread. Returns true if a signal ended it.
  bool Poll(Instant until, Round round) noexcept FIRN_REQUIRES(mutex_);
  void RunIdleTasks() FIRN_REQUIRES(mutex_);
  void WakeNotified() FIRN_REQUIRES(mutex_);
  bool HasDueIdleTasks() const FIRN_REQUIRES(mutex_);
  bool HasQueuedWork() const FIRN_REQUIRES(mutex_) {
    return !commands_.empty() || !idle_tasks_.empty();
  }
  bool NoteOrphaning() FIRN_NO_THREAD_SAFETY_ANALYSIS;
  // Finds a thread for the remaining work. Returns false if the system refuses to start one.
  bool HandOver() FIRN_REQUIRES(mutex_);
  void OfferSocketsToWatcher() FIRN_REQUIRES(mutex_);
  void ServeInBackground() FIRN_EXCLUDES(mutex_);
  bool HasActiveThread() const FIRN_REQUIRES(mutex_);
  bool HasBackgroundWork() const FIRN_REQUIRES(mutex_);
  Instant NextAlarm() const FIRN_REQUIRES(mutex_);
  Instant NextTakeover() const FIRN_REQUIRES(mutex_) {
    return is_watched_ ? visits_.takeover_at() : kNever;
  }

  const std::shared_ptr<const Clock> clock_;
  const ProcessMark mark_;
  bool is_orphaned_ = false;  // Only a forked child sets it.
  // Only the polling thread uses these three.
  ChannelPool pool_;
  std::vector<PoolCommand> running_;
  std::vector<std::function<void()>> running_tasks_;

  Mutex mutex_;
  std::vector<PoolCommand> commands_ FIRN_GUARDED_BY(mutex_);
  std::vector<std::function<void()>> idle_tasks_ FIRN_GUARDED_BY(mutex_);
  std::multimap<Instant, std::function<void()>> alarms_ FIRN_GUARDED_BY(mutex_);
  bool is_polling_ FIRN_GUARDED_BY(mutex_) = false;
  // The threads in Await. Each one polls or calls HandOver soon, unless it is a sleeper.
  std::size_t callers_ FIRN_GUARDED_BY(mutex_) = 0;
  std::size_t checking_ FIRN_GUARDED_BY(mutex_) = 0;  // The callers that run an InterruptCheck.
  std::vector<Sleeper> sleepers_ FIRN_GUARDED_BY(mutex_);
  // For the readers and for the writers whose requests the next idle tasks will send.
  std::array<Wakeup, 2> shared_wakeups_ FIRN_GUARDED_BY(mutex_);
  std::size_t gathered_ FIRN_GUARDED_BY(mutex_) = 0;  // The number of those.
  bool has_gathered_write_ FIRN_GUARDED_BY(mutex_) = false;
  std::vector<Wakeup> notified_ FIRN_GUARDED_BY(mutex_);  // They are set when the round ends.
  bool has_notified_ FIRN_GUARDED_BY(mutex_) = false;     // Since the round began.
  std::size_t waking_ FIRN_GUARDED_BY(mutex_) = 0;        // Former sleepers that have not run yet.
  std::size_t waking_writers_ FIRN_GUARDED_BY(mutex_) = 0;
  bool is_cancelled_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_stopping_ FIRN_GUARDED_BY(mutex_) = false;

  LoopVisits visits_ FIRN_GUARDED_BY(mutex_);
  std::weak_ptr<SocketWatcher::Owner> owner_ FIRN_GUARDED_BY(mutex_);
  bool is_watched_ FIRN_GUARDED_BY(mutex_) = false;  // By an event loop, since the last round.

  OwnedThread background_;  // Started under the mutex.
  ConditionVariable background_wakeup_;
  Instant background_wakes_at_ FIRN_GUARDED_BY(mutex_) = kNever;
};

}  // namespace firn::client::http2
