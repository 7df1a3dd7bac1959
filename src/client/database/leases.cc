// SPDX-License-Identifier: Apache-2.0
#include "client/database/leases.h"

#include <algorithm>
#include <utility>

#include "base/no_wait_hold.h"
#include "client/database/requests.h"

namespace firn::client {
namespace {

constexpr std::chrono::milliseconds kReleaseDelay{100};
// A client that dies blocks other writers for this long.
constexpr std::chrono::milliseconds kHoldTimeout{1'000};
constexpr std::chrono::milliseconds kHoldLimitMax{600'000};  // The leader's own limit.
constexpr int kRenewalsPerTimeout = 4;
constexpr std::chrono::milliseconds kHoldRenewalInterval = kHoldTimeout / kRenewalsPerTimeout;
constexpr std::chrono::milliseconds kRenewalIntervalMin{10};

CallSpec LeaseUpdate(LeaseFields update, const std::string& endpoint = "") {
  update.is_stale = true;
  return SpecOf(kReadMethod, EncodeRead({}, update), {.endpoint = endpoint});
}

}  // namespace

Leases::Leases(BackgroundCalls& calls, const Dependencies& dependencies)
    : calls_(calls),
      alarms_(*dependencies.alarms),
      clock_(*dependencies.clock),
      random_(dependencies.seed) {}

Leases::~Leases() {
  const MutexLock lock(mutex_);
  while (unfinished_alarms_ > 0) {
    alarm_ended_.Wait(mutex_);
  }
}

Leases::SnapshotHandle Leases::RenewSnapshot(const SnapshotName& name,
                                             std::chrono::milliseconds timeout) {
  const Time interval = std::max(timeout / kRenewalsPerTimeout, kRenewalIntervalMin);
  const Time due = clock_.Now() + interval;
  SnapshotHandle handle;
  {
    const MutexLock lock(mutex_);
    handle = snapshots_.insert(snapshots_.end(), &name);
    renewal_interval_ = std::min(renewal_interval_, interval);
    renew_at_ = std::min(renew_at_, due);
  }
  WakeBy(due);
  return handle;
}

void Leases::StopRenewing(SnapshotHandle handle) {
  const MutexLock lock(mutex_);
  snapshots_.erase(handle);
}

void Leases::ReleaseSnapshot(SnapshotName name) {
  {
    const MutexLock lock(mutex_);
    releases_.push_back(std::move(name));
    has_releases_ = true;
  }
  WakeBy(clock_.Now() + kReleaseDelay);
}

std::optional<SnapshotName> Leases::TakeRelease(const std::string& endpoint) {
  const MutexLock lock(mutex_);
  if (releases_.empty() || releases_.back().endpoint != endpoint) {
    return std::nullopt;
  }
  SnapshotName name = std::move(releases_.back());
  releases_.pop_back();
  has_releases_ = !releases_.empty();
  return name;
}

std::uint64_t Leases::NewHoldId() {
  const MutexLock lock(mutex_);
  return HoldIdFrom(random_.Next());
}

std::chrono::milliseconds Leases::HoldTimeout(std::chrono::milliseconds left) {
  return std::clamp(left, std::chrono::milliseconds(1), kHoldTimeout);
}

void Leases::RenewHold(std::uint64_t id, std::chrono::milliseconds limit) {
  const Time now = clock_.Now();
  const Hold hold{.renew_at = limit > kHoldTimeout ? now + kHoldRenewalInterval : Time::max(),
                  .ends_at = now + std::min(limit, kHoldLimitMax)};
  {
    const MutexLock lock(mutex_);
    holds_.emplace(id, hold);
  }
  WakeBy(hold.renew_at);
}

void Leases::ForgetHold(std::uint64_t id) {
  const MutexLock lock(mutex_);
  holds_.erase(id);
}

void Leases::ReleaseHold(std::uint64_t id) {
  ForgetHold(id);
  calls_.Start(LeaseUpdate({.released_hold_id = id}));
}

void Leases::Flush() {
  std::map<std::uint64_t, Hold> holds;
  {
    const MutexLock lock(mutex_);
    holds.swap(holds_);
  }
  for (const auto& [id, hold] : holds) {
    ReleaseHold(id);
  }
  SendReleases();
}

void Leases::Stop() {
  const MutexLock lock(mutex_);
  is_stopped_ = true;
  while (unfinished_alarms_ > alarm_times_.size()) {  // One is running.
    alarm_ended_.Wait(mutex_);
  }
}

void Leases::WakeBy(Time time) {
  {
    const MutexLock lock(mutex_);
    if (is_stopped_ || time >= (alarm_times_.empty() ? Time::max() : *alarm_times_.begin())) {
      return;
    }
    alarm_times_.insert(time);
    ++unfinished_alarms_;
  }
  alarms_.After(
      std::chrono::ceil<std::chrono::milliseconds>(std::max(time - clock_.Now(), Time(0))),
      [this, time] { OnAlarm(time); });
}

void Leases::OnAlarm(Time time) {
  bool is_stopped = false;
  {
    const MutexLock lock(mutex_);
    alarm_times_.erase(time);
    is_stopped = is_stopped_;
  }
  if (!is_stopped) {
    const Time now = clock_.Now();
    const Time holds_due = SendHoldRenewals(now);
    SendReleases();
    WakeBy(std::min(holds_due, SendSnapshotRenewals(now)));
  }
  const MutexLock lock(mutex_);
  --unfinished_alarms_;
  alarm_ended_.NotifyAll();
}

Leases::Time Leases::SendSnapshotRenewals(Time now) {
  TokensByMember renewals;
  Time due;
  {
    const MutexLock lock(mutex_);
    if (now < renew_at_) {
      return renew_at_;
    }
    for (const SnapshotName* name : snapshots_) {
      renewals[name->endpoint].push_back(name->token);
    }
    due = renew_at_ = snapshots_.empty() ? Time::max() : now + renewal_interval_;
  }
  for (const auto& [endpoint, tokens] : renewals) {
    SendTokens(Action::kRenew, endpoint, tokens);
  }
  return due;
}

Leases::Time Leases::SendHoldRenewals(Time now) {
  std::vector<LeaseFields> renewals;
  Time due = Time::max();
  {
    const MutexLock lock(mutex_);
    for (auto& [id, hold] : holds_) {
      if (hold.renew_at <= now) {
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(hold.ends_at - now);
        renewals.push_back({.hold_id = id, .hold_timeout = HoldTimeout(left)});
        hold.renew_at = left > kHoldTimeout ? now + kHoldRenewalInterval : Time::max();
      }
      due = std::min(due, hold.renew_at);
    }
  }
  for (const LeaseFields& renewal : renewals) {
    calls_.Start(LeaseUpdate(renewal));
  }
  return due;
}

void Leases::SendReleases() {
  TokensByMember releases;
  {
    const MutexLock lock(mutex_);
    for (SnapshotName& name : releases_) {
      releases[name.endpoint].push_back(std::move(name.token));
    }
    releases_.clear();
    has_releases_ = false;
  }
  for (const auto& [endpoint, tokens] : releases) {
    SendTokens(Action::kRelease, endpoint, tokens);
  }
}

void Leases::SendTokens(Action action, const std::string& endpoint,
                        std::span<const std::string> tokens) {
  while (!tokens.empty()) {
    const auto batch = tokens.first(std::min(tokens.size(), batch_max_.load()));
    tokens = tokens.subspan(batch.size());
    LeaseFields update;
    (action == Action::kRenew ? update.renewals : update.releases) = batch;
    calls_.Start(LeaseUpdate(update, endpoint),
                 [this, action, endpoint, refused = std::vector(batch.begin(), batch.end())] {
                   if (refused.size() > 1) {
                     batch_max_ = std::min(batch_max_.load(), refused.size() / 2);
                     SendTokens(action, endpoint, refused);
                   }
                 });
  }
}

}  // namespace firn::client
