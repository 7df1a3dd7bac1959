// SPDX-License-Identifier: Apache-2.0
#include "env/alarm.h"

#include <utility>

namespace firn {

std::optional<std::chrono::nanoseconds> Alarm::sleeps_until() const {
  MutexLock lock(mutex_);
  return sleeps_until_;
}

void Alarm::Start(Scheduler& scheduler, std::chrono::nanoseconds interval,
                  std::function<void()> ring) {
  MutexLock lock(mutex_);
  if (scheduler_ == nullptr && !is_stopped_) {
    scheduler_ = &scheduler;
    interval_ = interval;
    ring_ = std::move(ring);
    SetTimer(interval_);
  }
}

void Alarm::Stop() {
  MutexLock lock(mutex_);
  SetTimer(kNever);
  sleeps_until_.reset();
  scheduler_ = nullptr;
  is_stopped_ = true;
}

bool Alarm::BeginRun() {
  MutexLock lock(mutex_);
  return is_woken_.exchange(false);
}

void Alarm::EndRun(std::chrono::nanoseconds due) {
  MutexLock lock(mutex_);
  if (scheduler_ == nullptr) {
    return;
  }
  const std::chrono::nanoseconds now = scheduler_->clock().Now();
  if (is_woken_ || due <= now + interval_) {
    EndSleep();
  } else {
    sleeps_until_ = due;
    SetTimer(due == kNever ? kNever : due - now);
  }
}

void Alarm::StartTicking() {
  if (mark_.is_inherited()) {
    return;
  }
  MutexLock lock(mutex_);
  EndSleep();
  is_woken_ = true;  // Set last, because other callers rely on the timer once they see it.
}

void Alarm::EndSleep() {
  if (std::exchange(sleeps_until_, std::nullopt)) {
    SetTimer(interval_);
  }
}

void Alarm::SetTimer(std::chrono::nanoseconds period) {
  if (const std::optional<TimerId> timer = std::exchange(timer_, std::nullopt)) {
    scheduler_->Cancel(*timer);
  }
  if (period != kNever) {
    timer_ = scheduler_->Every(period, ring_);
  }
}

}  // namespace firn
