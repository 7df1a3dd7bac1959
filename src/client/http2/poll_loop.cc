// SPDX-License-Identifier: Apache-2.0
#include "client/http2/poll_loop.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace firn::client::http2 {

// So few callers would lose more by waiting for each other than they gain by sharing a request.
constexpr std::size_t kFewCallers = 8;

// Counts a thread as a caller, or as one that is away in an InterruptCheck. Either may end by
// unwinding: Python ends a daemon thread that asks for its lock during shutdown.
class PollLoop::Presence {
 public:
  enum Kind : bool { kCalling, kChecking };

  Presence(PollLoop& loop, Kind kind) : loop_(loop), kind_(kind) {
    const MutexLock lock(loop_.mutex_);
    if (kind_ == kCalling) {
      ++loop_.callers_;
    } else {
      ++loop_.checking_;
      loop_.HandOver();
    }
  }
  ~Presence() {
    if (loop_.is_orphaned_) {
      return;
    }
    Wakeup successor;
    {
      const MutexLock lock(loop_.mutex_);
      if (kind_ == kChecking) {
        --loop_.checking_;
        return;
      }
      --loop_.callers_;
      successor = loop_.TakeSuccessor();
      if (successor == nullptr) {
        loop_.HandOver();
        return;
      }
    }
    successor->Set();
  }
  Presence(const Presence&) = delete;
  Presence& operator=(const Presence&) = delete;

 private:
  PollLoop& loop_;
  const Kind kind_;
};

PollLoop::PollLoop(const ClientOptions& options, std::shared_ptr<const Clock> clock,
                   Resolver resolver)
    : clock_(std::move(clock)), pool_(options, *clock_, std::move(resolver)) {}

// Without a background thread, an asynchronous call blocks.
bool PollLoop::Dispatch() {
  while (callers_ == checking_ && !HandOver() && (HasQueuedWork() || pool_.has_readers())) {
    Poll(HasQueuedWork() ? Instant(0) : kNever, Round::kBackground);
  }
  return is_polling_;
}

void PollLoop::Post(PoolCommand command) {
  {
    const MutexLock lock(mutex_);
    commands_.push_back(std::move(command));
    if (!Dispatch()) {
      return;
    }
  }
  pool_.poller().Wake();
}

void PollLoop::WhenIdle(std::function<void()> task) {
  {
    const MutexLock lock(mutex_);
    idle_tasks_.push_back(std::move(task));
    if (!Dispatch() || !HasDueIdleTasks()) {
      return;
    }
  }
  pool_.poller().Wake();
}

void PollLoop::After(std::chrono::milliseconds delay, std::function<void()> wake) {
  const Instant due = InstantAfter(clock_->Now(), delay);
  {
    const MutexLock lock(mutex_);
    alarms_.emplace(due, std::move(wake));
    HandOver();
  }
  pool_.poller().Wake();
}

bool PollLoop::Await(Waiter& waiter, const std::function<void()>& start,
                     InterruptCheck is_interrupted) {
  if (is_orphaned_) {
    return false;
  }
  const Presence calling(*this, Presence::kCalling);
  start();
  for (bool is_new = true;; is_new = false) {
    const Instant until =
        is_interrupted != nullptr ? clock_->Now() + kInterruptCheckInterval : kNever;
    if (WaitUntil(waiter, until, is_new)) {
      return true;
    }
    if (is_interrupted != nullptr) {
      const Presence checking(*this, Presence::kChecking);
      const bool must_end = is_interrupted();
      if (NoteOrphaning() || must_end) {
        return false;
      }
    }
  }
}

void PollLoop::PollOnce(const std::function<void()>& start,
                        const std::shared_ptr<SocketWatcher>& watcher,
                        std::weak_ptr<SocketWatcher::Owner> owner) {
  {
    const Presence calling(*this, Presence::kCalling);
    start();
    const MutexLock lock(mutex_);
    visits_.Note(watcher, is_polling_ || pool_.exchange_count() > 0, clock_->Now());
    owner_ = std::move(owner);
    if (!is_polling_ && !pool_.is_connecting()) {
      Poll(Instant(0), Round::kEventLoop);
    }
  }
  const MutexLock lock(mutex_);
  Dispatch();
}

// If an InterruptCheck forks, the child must neither wait for threads that only the parent has, nor
// for a lock that one of them holds. It has one thread, so it can read without the lock.
bool PollLoop::NoteOrphaning() {
  if (mark_.is_inherited()) {
    is_orphaned_ = callers_ > 1 || is_polling_;
  }
  return is_orphaned_;
}

bool PollLoop::WaitUntil(Waiter& waiter, Instant until, bool is_new) {
  const MutexLock lock(mutex_);
  has_gathered_write_ = has_gathered_write_ || (is_new && waiter.is_write && !idle_tasks_.empty());
  for (; !waiter.is_done; is_new = false) {
    bool is_signalled = false;
    if (is_polling_) {
      SleepUntil(waiter, until, is_new);
    } else {
      is_signalled = Poll(until, Round::kCaller);
    }
    if (!waiter.is_done && (is_signalled || clock_->Now() >= until)) {
      return false;
    }
  }
  return true;
}

// The first of those that could share a wake-up gets its own, so that it can be the successor. One
// that is woken in vain does not share again.
PollLoop::Sleeper PollLoop::NewSleeper(const Waiter& waiter, bool is_new) {
  if (is_new && !idle_tasks_.empty()) {
    ++gathered_;
    Wakeup& shared = shared_wakeups_[waiter.is_write ? 1 : 0];
    if (shared != nullptr && !shared->is_set()) {
      return {&waiter, shared, true};
    }
    shared = std::make_shared<OneShotEvent>();
  }
  return {&waiter, std::make_shared<OneShotEvent>(), false};
}

void PollLoop::SleepUntil(const Waiter& waiter, Instant until, bool is_new) {
  const Wakeup wakeup = sleepers_.emplace_back(NewSleeper(waiter, is_new)).wakeup;
  const bool wakes_poller = waking_ > 0 && HasDueIdleTasks();
  mutex_.Unlock();
  if (wakes_poller) {
    pool_.poller().Wake();
  }
  if (until == kNever) {
    wakeup->Wait(std::nullopt);
  } else if (const Instant now = clock_->Now(); now < until) {
    wakeup->Wait(until - now);
  }
  mutex_.Lock();
  TakeSleeper(waiter);  // Unless another thread has done that.
  const bool is_last_writer = waiter.is_write && --waking_writers_ == 0;
  if ((--waking_ == 0 || is_last_writer) && is_polling_ && HasDueIdleTasks()) {
    pool_.poller().Wake();
  }
}

PollLoop::Wakeup PollLoop::TakeSleeper(const Waiter& waiter) {
  const auto sleeper = std::ranges::find(sleepers_, &waiter, &Sleeper::waiter);
  if (sleeper == sleepers_.end()) {
    return nullptr;
  }
  Wakeup wakeup = std::move(sleeper->wakeup);
  sleepers_.erase(sleeper);
  ++waking_;
  waking_writers_ += waiter.is_write ? 1 : 0;
  return wakeup;
}

PollLoop::Wakeup PollLoop::TakeSuccessor() {
  if (sleepers_.empty() || HasActiveThread()) {
    return nullptr;
  }
  // The newest call probably ends last.
  const auto own =
      std::ranges::find(sleepers_.rbegin(), sleepers_.rend(), false, &Sleeper::shares_wakeup);
  return TakeSleeper(*(own == sleepers_.rend() ? sleepers_.back() : *own).waiter);
}

void PollLoop::Notify(Waiter& waiter) {
  Wakeup wakeup;
  {
    const MutexLock lock(mutex_);
    waiter.is_done = true;
    has_notified_ = true;
    wakeup = TakeSleeper(waiter);
    if (wakeup != nullptr && is_polling_) {
      notified_.push_back(std::move(wakeup));
      wakeup = nullptr;
    }
    if (wakeup == nullptr) {
      return pool_.poller().Wake();
    }
  }
  wakeup->Set();
}

bool PollLoop::Poll(Instant until, Round round) noexcept {
  is_polling_ = true;
  is_watched_ = false;
  has_notified_ = false;
  RunIdleTasks();
  running_.swap(commands_);
  pool_.poller().Reset();  // This forgets the wake-ups that came during the idle tasks.
  pool_.poller().WakeAt(has_notified_ || HasDueIdleTasks() ? Instant(0)
                                                           : std::min(until, NextAlarm()));
  std::vector<std::function<void()>> due;
  while (!alarms_.empty() && NextAlarm() <= clock_->Now()) {
    due.push_back(std::move(alarms_.extract(alarms_.begin()).mapped()));
  }
  mutex_.Unlock();
  for (std::function<void()>& wake : due) {
    std::exchange(wake, nullptr)();
  }
  const bool is_signalled = pool_.RunRound(running_, round);
  mutex_.Lock();
  commands_.insert(commands_.begin(), std::make_move_iterator(running_.begin()),
                   std::make_move_iterator(running_.end()));
  running_.clear();
  is_polling_ = false;
  WakeNotified();
  return is_signalled;
}

// Half of the callers do not wait for the rest, so that the client and the member work in parallel.
// But a write waits for all other writers, because each request costs a sync on every member.
bool PollLoop::HasDueIdleTasks() const {
  const bool has_enough = waking_ == 0 || callers_ <= kFewCallers || gathered_ >= callers_ / 2;
  const bool awaits_writers = has_gathered_write_ && waking_writers_ > 0;
  return !idle_tasks_.empty() && ((has_enough && !awaits_writers) || is_cancelled_);
}

void PollLoop::RunIdleTasks() {
  if (!HasDueIdleTasks()) {
    return;
  }
  running_tasks_.swap(idle_tasks_);
  shared_wakeups_ = {};
  gathered_ = 0;
  has_gathered_write_ = false;
  mutex_.Unlock();
  for (const std::function<void()>& task : running_tasks_) {
    task();
  }
  running_tasks_.clear();
  mutex_.Lock();
}

void PollLoop::WakeNotified() {
  if (notified_.empty()) {
    return;
  }
  const std::vector<Wakeup> wakeups = std::exchange(notified_, {});
  mutex_.Unlock();
  for (const Wakeup& wakeup : wakeups) {
    wakeup->Set();
  }
  mutex_.Lock();
}

Instant PollLoop::NextAlarm() const {
  if (alarms_.empty()) {
    return kNever;
  }
  return is_cancelled_ ? Instant(0) : alarms_.begin()->first;
}

// An open stream is work even without a reader, because the server's pings need answers.
bool PollLoop::HasBackgroundWork() const {
  if (is_polling_) {
    return false;
  }
  if (callers_ == checking_ &&
      (HasQueuedWork() || (!alarms_.empty() && NextAlarm() <= clock_->Now()))) {
    return true;
  }
  return pool_.exchange_count() + commands_.size() > callers_ &&
         (!is_watched_ || clock_->Now() >= NextTakeover());
}

// A caller that is awake will poll or hand over in turn.
bool PollLoop::HasActiveThread() const {
  return is_polling_ || callers_ > checking_ + sleepers_.size();
}

bool PollLoop::HandOver() {
  if (HasActiveThread()) {
    return true;
  }
  if (const Wakeup successor = TakeSuccessor()) {
    successor->Set();
    return true;
  }
  OfferSocketsToWatcher();
  if (is_stopping_ ||
      (!HasBackgroundWork() && std::min(NextAlarm(), NextTakeover()) >= background_wakes_at_)) {
    return true;
  }
  background_wakeup_.NotifyOne();
  return background_.is_started() ||
         background_
             .Start("firn-client", [self = weak_from_this().lock()] { self->ServeInBackground(); })
             .has_value();
}

void PollLoop::OfferSocketsToWatcher() {
  if (!visits_.has_watcher() || is_watched_ || is_polling_ || callers_ > 0 || HasQueuedWork() ||
      pool_.exchange_count() == 0) {
    return;
  }
  if (const std::shared_ptr<SocketWatcher> watcher = visits_.WatcherAt(clock_->Now())) {
    is_watched_ = pool_.LeaveTo(*watcher, owner_);
  }
}

void PollLoop::ServeInBackground() {
  const MutexLock lock(mutex_);
  for (;;) {
    const Instant now = clock_->Now();
    OfferSocketsToWatcher();
    if (HasBackgroundWork()) {
      const bool only_sends = HasQueuedWork() && visits_.WatcherAt(now) != nullptr;
      Poll(only_sends ? Instant(0) : kNever, Round::kBackground);
      continue;
    }
    if (is_stopping_) {
      return;
    }
    // An alarm that is already due belongs to a caller.
    background_wakes_at_ = NextAlarm() > now ? NextAlarm() : kNever;
    if (NextTakeover() > now) {
      background_wakes_at_ = std::min(background_wakes_at_, NextTakeover());
    }
    HandOver();
    background_wakes_at_ == kNever ? background_wakeup_.Wait(mutex_)
                                   : background_wakeup_.WaitFor(mutex_, background_wakes_at_ - now);
  }
}

// Polls on this thread if it can, so that closing a client starts no thread.
void PollLoop::CancelAll() {
  {
    const MutexLock lock(mutex_);
    if (!std::exchange(is_cancelled_, true)) {
      commands_.push_back({.kind = PoolCommand::Kind::kCancelAll});
    }
    while (!is_polling_ && (HasQueuedWork() || !alarms_.empty())) {
      Poll(Instant(0), Round::kBackground);
    }
    HandOver();
  }
  pool_.poller().Wake();
}

void PollLoop::Stop() {
  CancelAll();
  {
    const MutexLock lock(mutex_);
    is_stopping_ = true;
    background_wakeup_.NotifyOne();
  }
  background_.Join();
}

}  // namespace firn::client::http2
