// SPDX-License-Identifier: Apache-2.0
#include "client/http2/poll_loop.h"

#include <algorithm>
#include <utility>

namespace firn::client::http2 {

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

void PollLoop::Post(PoolCommand command) {
  {
    const MutexLock lock(mutex_);
    commands_.push_back(std::move(command));
    // Without a background thread, an asynchronous call blocks.
    while (callers_ == checking_ && !HandOver() && (!commands_.empty() || pool_.has_readers())) {
      Poll(commands_.empty() ? kNever : Instant(0), false);
    }
    if (!is_polling_) {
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
  const Presence calling(*this, Presence::kCalling);
  start();
  while (!WaitUntil(waiter,
                    is_interrupted != nullptr ? clock_->Now() + kInterruptCheckInterval : kNever)) {
    if (is_interrupted != nullptr) {
      const Presence checking(*this, Presence::kChecking);
      if (is_interrupted()) {
        return false;
      }
    }
  }
  return true;
}

bool PollLoop::WaitUntil(Waiter& waiter, Instant until) {
  const MutexLock lock(mutex_);
  while (!waiter.is_done) {
    bool is_signalled = false;
    if (is_polling_) {
      SleepUntil(waiter, until);
    } else {
      is_signalled = Poll(until, true);
    }
    if (!waiter.is_done && (is_signalled || clock_->Now() >= until)) {
      return false;
    }
  }
  return true;
}

void PollLoop::SleepUntil(const Waiter& waiter, Instant until) {
  const auto wakeup = std::make_shared<OneShotEvent>();
  sleepers_.push_back({&waiter, wakeup});
  mutex_.Unlock();
  if (until == kNever) {
    wakeup->Wait(std::nullopt);
  } else if (const Instant now = clock_->Now(); now < until) {
    wakeup->Wait(until - now);
  }
  mutex_.Lock();
  TakeSleeper(waiter);
}

PollLoop::Wakeup PollLoop::TakeSleeper(const Waiter& waiter) {
  const auto sleeper = std::ranges::find(sleepers_, &waiter, &Sleeper::waiter);
  if (sleeper == sleepers_.end()) {
    return nullptr;
  }
  Wakeup wakeup = std::move(sleeper->wakeup);
  sleepers_.erase(sleeper);
  return wakeup;
}

PollLoop::Wakeup PollLoop::TakeSuccessor() {
  if (sleepers_.empty() || HasActiveThread()) {
    return nullptr;
  }
  return TakeSleeper(*sleepers_.back().waiter);  // The newest call probably ends last.
}

void PollLoop::Notify(Waiter& waiter) {
  Wakeup wakeup;
  {
    const MutexLock lock(mutex_);
    waiter.is_done = true;
    wakeup = TakeSleeper(waiter);
    if (wakeup == nullptr) {
      return pool_.poller().Wake();
    }
  }
  wakeup->Set();
}

bool PollLoop::Poll(Instant until, bool waits_if_idle) noexcept {
  is_polling_ = true;
  running_.swap(commands_);
  pool_.poller().Reset();
  pool_.poller().WakeAt(std::min(until, NextAlarm()));
  std::vector<std::function<void()>> due;
  while (!alarms_.empty() && NextAlarm() <= clock_->Now()) {
    due.push_back(std::move(alarms_.extract(alarms_.begin()).mapped()));
  }
  mutex_.Unlock();
  for (std::function<void()>& wake : due) {
    std::exchange(wake, nullptr)();
  }
  const bool is_signalled = pool_.RunRound(running_, waits_if_idle);
  mutex_.Lock();
  is_polling_ = false;
  return is_signalled;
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
      (!commands_.empty() || (!alarms_.empty() && NextAlarm() <= clock_->Now()))) {
    return true;
  }
  return pool_.exchange_count() + commands_.size() > callers_;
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
  if (is_stopping_ || (!HasBackgroundWork() && NextAlarm() >= background_wakes_at_)) {
    return true;
  }
  background_wakeup_.NotifyOne();
  return background_.is_started() ||
         background_
             .Start("firn-client", [self = weak_from_this().lock()] { self->ServeInBackground(); })
             .has_value();
}

void PollLoop::ServeInBackground() {
  const MutexLock lock(mutex_);
  for (;;) {
    const Instant now = clock_->Now();
    if (HasBackgroundWork()) {
      Poll(kNever, false);
      continue;
    }
    if (is_stopping_) {
      return;
    }
    // An alarm that is already due belongs to a caller.
    background_wakes_at_ = NextAlarm() > now ? NextAlarm() : kNever;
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
    while (!is_polling_ && (!commands_.empty() || !alarms_.empty())) {
      Poll(Instant(0), false);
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
