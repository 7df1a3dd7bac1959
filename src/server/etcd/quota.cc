// SPDX-License-Identifier: Apache-2.0

#include "server/etcd/quota.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "db/engine.h"

namespace firn::server {
namespace {

constexpr std::chrono::milliseconds kReadingLifetime{100};

// Compacted history does not count while it awaits the engine's compactions. It shares memtables
// and upper levels with application data, so the application would decide how long it fills the
// quota.
EtcdSizeMeter::Bounds Counted(EtcdSizeMeter::Bounds stored, const Engine& engine) {
  const std::uint64_t reclaimable = engine.for_replica().store_size().reclaimable;
  return {.lower = stored.lower - std::min(stored.lower, reclaimable),
          .upper = stored.upper - std::min(stored.upper, reclaimable)};
}

}  // namespace

Quota::Admission Quota::Charge(std::uint64_t bytes) {
  if (used_.upper + bytes > limit_) {
    return used_.lower + bytes > limit_ ? Admission::kRefused : Admission::kUndecided;
  }
  used_.lower += bytes;
  used_.upper += bytes;
  return Admission::kAdmitted;
}

Quota::Admission Quota::TryAdmit(std::uint64_t bytes, bool confirm) {
  const std::chrono::nanoseconds now = clock_.Now();
  MutexLock lock(mutex_);
  if (now >= stale_at_ || (confirm && used_.lower + bytes > limit_)) {
    const std::shared_ptr<Engine> engine = replica_.engine();
    used_ = Counted(meter_.Peek(*engine->CurrentViewReference()), *engine);
    stale_at_ = now + kReadingLifetime;
  }
  return Charge(bytes);
}

void Quota::AdmitAfterMeasuring(std::uint64_t bytes, std::function<void(bool)> then) {
  MutexLock lock(mutex_);
  waiters_.push_back({.bytes = bytes, .then = std::move(then)});
  if (!std::exchange(is_measuring_, true)) {
    workers_.Submit([this] { ServeWaiters(); });
  }
}

void Quota::ServeWaiters() {
  std::vector<Waiter> served;
  {
    MutexLock lock(mutex_);
    served.swap(waiters_);
  }
  const std::shared_ptr<Engine> engine = replica_.engine();
  const std::uint64_t measured = meter_.Measure(*engine->CurrentViewReference());
  const EtcdSizeMeter::Bounds counted = Counted({.lower = measured, .upper = measured}, *engine);
  {
    MutexLock lock(mutex_);
    used_ = counted;
    stale_at_ = clock_.Now() + kReadingLifetime;
    for (Waiter& waiter : served) {
      waiter.is_admitted = Charge(waiter.bytes) == Admission::kAdmitted;
    }
    is_measuring_ = !waiters_.empty();
    if (is_measuring_) {
      workers_.Submit([this] { ServeWaiters(); });
    }
  }
  for (const Waiter& waiter : served) {
    waiter.then(waiter.is_admitted);
  }
}

std::uint64_t Quota::Used() const {
  constexpr std::uint64_t kResolution = 1'000;
  const std::shared_ptr<Engine> engine = replica_.engine();
  const std::shared_ptr<const View> view = engine->CurrentViewReference();
  EtcdSizeMeter::Bounds stored = meter_.Peek(*view);
  if (stored.upper - stored.lower > limit_ / kResolution) {
    stored.lower = stored.upper = meter_.Measure(*view);
  }
  return Counted(stored, *engine).lower;
}

}  // namespace firn::server
